package node

import (
	"testing"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// TestTemplateWaitsForLockedSequences checks that no copy is made while a transaction may have uncommitted values.
func TestTemplateWaitsForLockedSequences(t *testing.T) {
	t.Parallel()

	n := open(t, Config{Ephemeral: true})
	id := create(t, n, "s", nil)

	copyOf := func(template engine.OID, name string) error {
		oid, _ := n.AllocateOID(t.Context())
		_, err := n.Propose(t.Context(), &engine.CreateDatabase{
			Template: template,
			Database: engine.DatabaseInfo{OID: oid, Name: name, Owner: engine.BootstrapSuperuser},
		})
		return err
	}

	if _, err := n.Lock(t.Context(), me, id); err != nil {
		t.Fatal(err)
	}

	wantCode(t, copyOf(id.Database, "a"), sqlstate.ObjectInUse)
	other, _ := n.Catalog().Database("template1")
	if err := copyOf(other.OID, "b"); err != nil {
		t.Errorf("another template: %v", err)
	}

	time.AfterFunc(time.Millisecond, func() { n.Unlock(me) })
	if err := copyOf(id.Database, "c"); err != nil {
		t.Errorf("after the unlock: %v", err)
	}
}
