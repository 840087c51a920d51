package query

import "testing"

// Drivers such as asyncpg run a subquery of this form for every type, in each new session.
func TestCorrelatedCatalogScanIsHashed(t *testing.T) {
	p := analyze(t, newFakeSession(), "SELECT (SELECT c.oid FROM pg_class c WHERE c.reltype = t.oid) FROM pg_type t")
	from := p.root.targets[0].(*sublinkExpr).q.from
	if _, ok := from.(*hashedSource); !ok {
		t.Errorf("the subquery reads pg_class with %T, want *hashedSource", from)
	}
}
