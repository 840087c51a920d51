package forward

import (
	"testing"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// oldFormatNode is a Node whose cluster has an older format version.
type oldFormatNode struct {
	Node
	format uint64
}

func (n oldFormatNode) Format() uint64 { return n.format }

// TestFollowerChecksFormat verifies that a follower does not send the leader a commit that a member
// could not decode, or whose internal labels a member would show to users.
func TestFollowerChecksFormat(t *testing.T) {
	c := newCluster(t, 2, nil)
	c.lead(0)
	id := c.nodes[0].create(t, "s", nil).id
	for _, test := range []struct {
		name   string
		object engine.Object
		format uint64
	}{
		{"enum", &engine.Type{OID: engine.EnumTypes + 20000, Schema: engine.PublicNamespace, Name: "e", Owner: 10}, 4},
		{"extension", (&engine.Extension{OID: engine.ExtensionOID("x"), Name: "x", Version: "1", Owner: 10}).Object(), 4},
		{"worker ID", (&engine.WorkerID{Pool: "p", Token: 1, Millis: 1000}).Object(), 4},
		{"audit label", engine.AuditLabel(id.Sequence), 5},
	} {
		commit := func(format uint64) error {
			b := New(Config{Node: oldFormatNode{c.nodes[1], format}, Dial: c.nodes[1].backend.dial})
			defer b.Close()
			_, err := b.Commit(t.Context(), 1, &engine.Commit{Database: id.Database, Writes: []engine.Write{&engine.Put{Object: test.object}}})
			return err
		}
		if err := commit(test.format - 1); sqlstate.CodeOf(err) != sqlstate.FeatureNotSupported {
			t.Errorf("%s in format %d: got %v, want 0A000", test.name, test.format-1, err)
		}
		if err := commit(test.format); err != nil {
			t.Errorf("%s in format %d: %v", test.name, test.format, err)
		}
	}
}
