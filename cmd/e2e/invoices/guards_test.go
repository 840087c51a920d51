package invoices

import (
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// checkGuards runs a program on unusual data, without faults. It leaves both servers empty.
func (s *site) checkGuards(t *testing.T, p program) {
	sockets, seqd, shop := s.listen(t, func(point) bool { return true }), s.seqd(t), s.shop(t)
	inSeqd := func(sql string) {
		t.Helper()
		_, err := seqd.Exec(t.Context(), sql)
		must.OK(t, err)
		must.OK(t, s.cluster.AwaitApplied())
	}
	inShop := func(sql string) {
		t.Helper()
		_, err := shop.Exec(t.Context(), sql)
		must.OK(t, err)
	}
	expect := func(args string, wantStatus int, want ...string) {
		t.Helper()
		process, err := p.start(sockets, strings.Fields(args))
		must.OK(t, err)
		status, out, err := process.wait()
		must.OK(t, err)
		for _, text := range want {
			if status != wantStatus || !strings.Contains(out, text) {
				t.Errorf("%s: want the status %d and the output %q, got %d:\n%s", args, wantStatus, text, status, out)
			}
		}
	}

	const hint = "ALTER SEQUENCE invoices SET (retain = 'forever')"
	inSeqd("ALTER SEQUENCE invoices SET (retain = '30d', audit = blocks)")
	expect("retry", 1, hint)
	inSeqd(hint)

	// A repeated call uses the stored key, and needs no request ID once the number is stored.
	inSeqd("ALTER SEQUENCE invoices MAXVALUE 2000000")
	inSeqd("INSERT INTO sequence_keys VALUES ('invoices', 'a/b/1998', 999998), ('invoices', 'full/1998', 2000000)")
	inShop("INSERT INTO documents VALUES ('x', 'a/b/1998'), ('y', 'a/b/1998'), ('full', 'full/1998'), ('locked', 'c/1998')")
	inShop("INSERT INTO documents VALUES ('z', 'old/1997', 123)")
	expect("add other x y x z", 0, "x INV-1998-999999\ny INV-1998-1000000\nx INV-1998-999999\nz INV-1997-000123\n")

	// More than a batch of bad documents come first.
	inShop("INSERT INTO documents SELECT 'full' || i, 'full/1998' FROM generate_series(1, 100) i")
	inShop("INSERT INTO documents VALUES ('valid', 'c/1998')")
	tx, err := shop.Begin(t.Context())
	must.OK(t, err)
	_, err = tx.Exec(t.Context(), "SELECT FROM documents WHERE id = 'locked' FOR UPDATE")
	must.OK(t, err)
	expect("retry", 1, "reached maximum value", "lock timeout", "valid INV-1998-000002\n", "without a number: 102")
	must.OK(t, tx.Rollback(t.Context()))

	inShop("TRUNCATE documents")
	inSeqd("DELETE FROM sequence_keys")
	inSeqd("ALTER SEQUENCE invoices NO MAXVALUE")
}
