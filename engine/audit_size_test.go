package engine

import (
	"fmt"
	"testing"

	"seqd/engine/sequence"
)

func putPage(s *script, name string) *SecurityLabel {
	tx := s.begin()
	s.create(tx, name)
	seq, _ := tx.Database().Relation(PublicNamespace, name)
	page := AppendRecords(seq.(*Sequence).OID, nil,
		[]AllocationRecord{{Block: sequence.Block{First: 1, Last: 1, Increment: 1}}})[0]
	s.must(tx.Put(page))
	s.must(errorOf(s.commit(tx)))

	return page
}

func TestAuditSizerIgnoresUnrelatedSequences(t *testing.T) {
	for _, size := range []int{200, 2000} {
		s := newScript(t)
		for i := range size {
			putPage(s, fmt.Sprint("s", i))
		}

		var sizer AuditSizer
		before := sizer.Measure(s.store.Catalog())
		sizer.visited = 0

		page := putPage(s, "last")
		if got := sizer.Measure(s.store.Catalog()) - before; got != Footprint(page) || sizer.visited > 2*fanout {
			t.Errorf("beside %d sequences, a page takes %d bytes and %d visits", size, got, sizer.visited)
		}
	}
}

func TestBranchSharesAuditPages(t *testing.T) {
	s := newScript(t)
	page := putPage(s, "s")
	info := DatabaseInfo{OID: s.next(), Name: "branch", Owner: BootstrapSuperuser}
	s.must(errorOf(s.apply(&CreateDatabase{Database: info, Template: PostgresDatabase})))
	other := putPage(s, "t")

	c := s.store.Catalog()
	pages := c.AuditPages()
	if len(pages) != 2 || len(pages[0].Databases) != 2 ||
		new(AuditSizer).Measure(c) != Footprint(page)+Footprint(other) {
		t.Errorf("%+v take %d bytes", pages, new(AuditSizer).Measure(c))
	}
}
