package query

import "testing"

// A correlated subquery that searches a catalog by a column without an index must not scan it for every outer row.
func TestCorrelatedCatalogScanIsHashed(t *testing.T) {
	p := analyze(t, newFakeSession(), "SELECT (SELECT c.oid FROM pg_class c WHERE c.reloftype = t.oid) FROM pg_type t")
	from := p.root.targets[0].(*sublinkExpr).q.from
	if _, ok := from.(*hashedSource); !ok {
		t.Errorf("the subquery reads pg_class with %T, want *hashedSource", from)
	}
}
