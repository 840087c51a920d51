package skip

import (
	"strings"
	"testing"

	"seqd/engine"
	"seqd/engine/acl"
)

func TestCompareListsWhatOnlySomeReplicasHave(t *testing.T) {
	table := func(oid engine.OID, name string, version uint64, privileges acl.ACL) *engine.Table {
		return &engine.Table{OID: oid, Schema: 1002, Name: name, ACL: privileges, Version: version}
	}

	readable := acl.ACL{{Grantee: acl.Public, Grantor: 10, Granted: acl.Select}}

	withRows := func(rows []string, objects ...engine.Object) *engine.Store {
		s := newStore(t, ascending, int64(1+len(rows)), []string{"s"}, objects...)
		change := engine.ChangeRows{Table: 3000, Touch: true}
		for i, values := range rows {
			change.Put = append(change.Put, engine.Row{Number: uint32(1 + i), Values: values})
		}

		err := s.Apply(20, &engine.Commit{Database: first.Database, Rows: []engine.ChangeRows{change}}).Err
		if err != nil {
			t.Fatal(err)
		}

		return s
	}

	reverted := withRows([]string{"1"}, table(3000, "t", 5, readable), table(3001, "old\x1b", 6, nil))
	intact := withRows([]string{"1", "2", "3"}, table(3000, "t", 9, acl.ACL{}), table(3001, "new", 8, nil))

	const want = `Only in n0 and n2 (kept):
  the privileges (PUBLIC: SELECT) on table a: public.t, as of entry 5
  table a: public.U&"old\+00001B", as of entry 6
Only in n1 (NOT KEPT):
  the privileges () on table a: public.t, as of entry 9
  table a: public.new, as of entry 8
  2 rows of table a: public.t
`

	var got strings.Builder
	for line := range strings.Lines(Compare(replicas(reverted, intact, reverted))) {
		// The second database has the same definitions.
		if !strings.Contains(line, " b: ") && !strings.HasPrefix(line, "The data directories differ") {
			got.WriteString(line)
		}
	}

	if got.String() != want {
		t.Errorf("got:\n%swant:\n%s", &got, want)
	}

	// Positions and versions are no differences, and neither are seqd's own markers.
	same := withRows([]string{"1"}, table(3000, "t", 7, readable), table(3001, "old\x1b", 6, nil),
		engine.SecretUsedMarker(first.Sequence))
	same.Apply(9, &engine.SkipAll{Steps: 100})
	if got := Compare(replicas(reverted, same)); !strings.HasPrefix(got, "All data directories have the same") {
		t.Errorf("equal replicas differ:\n%s", got)
	}
}
