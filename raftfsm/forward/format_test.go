package forward

import (
	"context"
	"slices"
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/codec"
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
		{"extension",
			(&engine.Extension{OID: engine.ExtensionOID("x"), Name: "x", Version: "1", Owner: 10}).Object(), 4},
		{"worker ID", (&engine.WorkerID{Pool: "p", Token: 1, Millis: 1000}).Object(), 4},
		{"owned worker ID", (&engine.WorkerID{Pool: "q", Token: 2, Millis: 1000, Owner: 10}).Object(), 10},
		{"audit label", engine.AuditLabel(id.Sequence), 5},
	} {
		commit := func(format uint64) error {
			b := New(Config{Node: oldFormatNode{c.nodes[1], format}, Dial: c.nodes[1].backend.dial})
			defer b.Close()
			_, err := b.Commit(t.Context(), 1, &engine.Commit{
				Database: id.Database,
				Writes:   []engine.Write{&engine.Put{Object: test.object}},
			})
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

// checksRecorder is a Client that records the field Seen of each setval. If old is set, it rejects that field as a
// leader of an earlier release does.
type checksRecorder struct {
	Client
	old  bool
	seen *[]uint64
}

func (c checksRecorder) Call(ctx context.Context, kind byte, body []byte) ([]byte, error) {
	if q := new(request); kind == kindSetVal && q.decode(kind, body) == nil {
		e, _ := codec.DecodeEntry(q.entry)
		seen := e.Command.(*engine.SetVal).Seen
		*c.seen = append(*c.seen, seen)
		if c.old && seen != 0 {
			q.entry = []byte("an unknown format")
			body = q.encode(kind)
		}
	}

	return c.Client.Call(ctx, kind, body)
}

// TestLeaderGetsChecksIfItCan checks what a follower sends before the cluster has switched to engine.ChecksFormat.
func TestLeaderGetsChecksIfItCan(t *testing.T) {
	c := newCluster(t, 2, nil)
	c.lead(0)
	id := c.nodes[0].create(t, "s", nil).at(t, c.nodes[1]).id
	for old, want := range map[bool][]uint64{false: {1, 1}, true: {1, 0, 0}} {
		var seen []uint64
		b := New(Config{
			Node: oldFormatNode{c.nodes[1], engine.ChecksFormat - 1},
			Dial: func(addr string) Client { return checksRecorder{c.dial(c.nodes[1], addr), old, &seen} },
		})
		for range 2 {
			_, err := b.Sequence(id).SetVal(t.Context(), 1, sequence.State{LastValue: 100, IsCalled: true}, 1)
			if err != nil {
				t.Errorf("old leader: %v: %v", old, err)
			}
		}

		b.Close()
		if !slices.Equal(seen, want) {
			t.Errorf("old leader: %v: sent %v, want %v", old, seen, want)
		}
	}
}

// rangeRecorder is a Client that records the last range request.
type rangeRecorder struct {
	Client
	sent *request
}

func (c rangeRecorder) Call(ctx context.Context, kind byte, body []byte) ([]byte, error) {
	if q := new(request); kind == kindRange && q.decode(kind, body) == nil {
		*c.sent = *q
	}
	return c.Client.Call(ctx, kind, body)
}

// TestOldLeaderGetsNoRangeFlag checks that nearClock is forwarded only if every node understands it.
func TestOldLeaderGetsNoRangeFlag(t *testing.T) {
	c := newCluster(t, 2, nil)
	c.lead(0)
	id := c.nodes[0].create(t, "s", nil).at(t, c.nodes[1]).id
	for format, want := range map[uint64]bool{engine.SuspensionFormat - 1: false, engine.SuspensionFormat: true} {
		var sent request
		b := New(Config{
			Node: oldFormatNode{c.nodes[1], format},
			Dial: func(addr string) Client { return rangeRecorder{c.dial(c.nodes[1], addr), &sent} },
		})
		block, _, err := b.Sequence(id).NextRange(t.Context(), 1, 5, true)
		b.Close()
		if err != nil || block.Count() != 5 || sent.size != 5 || sent.nearClock != want {
			t.Errorf("format %d: sent the size %#x with nearClock=%v, and received %v, %v",
				format, sent.size, sent.nearClock, block, err)
		}
	}
}

// TestOldLeaderGetsNoLargeRange checks that a large range is forwarded only if every leader would check its size.
func TestOldLeaderGetsNoLargeRange(t *testing.T) {
	c := newCluster(t, 2, nil)
	c.lead(0)
	id := c.nodes[0].create(t, "s", nil).at(t, c.nodes[1]).id
	const large = engine.MaxUsageRange + 1
	for _, row := range []struct {
		format, size uint64
		nearClock    bool
		want         sqlstate.Code
	}{
		{engine.SuspensionFormat, large, true, sqlstate.InsufficientPrivilege},
		{engine.SuspensionFormat, large, false, sqlstate.SuccessfulCompletion},
		{engine.ArchiveFormat, large, true, sqlstate.SuccessfulCompletion},
		{engine.ArchiveFormat, 1 << 60, true, sqlstate.InsufficientPrivilege},
	} {
		b := New(Config{
			Node: oldFormatNode{c.nodes[1], row.format},
			Dial: func(addr string) Client { return c.dial(c.nodes[1], addr) },
		})
		_, _, err := b.Sequence(id).NextRange(t.Context(), 1, row.size, row.nearClock)
		b.Close()
		if sqlstate.CodeOf(err) != row.want {
			t.Errorf("format %d, size %#x, nearClock=%v: got %v, want %s",
				row.format, row.size, row.nearClock, err, row.want)
		}
	}
}
