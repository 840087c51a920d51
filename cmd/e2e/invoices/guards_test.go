package invoices

import (
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
)

// expect runs the program, and checks its exit status and its output.
func (p program) expect(t *testing.T, sockets, args string, wantStatus int, want ...string) {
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

// checkGuards runs a program on unusual data, without faults. It leaves both servers empty.
func (s *site) checkGuards(t *testing.T, p program) {
	sockets := s.listen(t, func(point) bool { return true })
	seqd := s.seqd(t)
	shop := s.shop(t)
	inSeqd := func(sql string) {
		t.Helper()
		seqd.Exec(sql)
		must.OK(t, s.cluster.AwaitApplied())
	}

	expect := func(args string, wantStatus int, want ...string) {
		t.Helper()
		p.expect(t, sockets, args, wantStatus, want...)
	}

	const hint = "ALTER SEQUENCE invoices SET (keys = gapless)"
	inSeqd("ALTER SEQUENCE invoices RESET (keys), SET (retain = '30d', audit = blocks)")
	expect("retry", 1, hint)
	inSeqd(hint)

	// A repeated call uses the stored key, and needs no request ID once the number is stored.
	inSeqd("ALTER SEQUENCE invoices MAXVALUE 2000000")
	inSeqd("INSERT INTO sequence_keys VALUES ('invoices', 'a/b/1998', 999998), ('invoices', 'full/1998', 2000000)")
	shop.Exec("INSERT INTO documents VALUES ('x', 'a/b/1998'), ('y', 'a/b/1998'), ('full', 'full/1998'), ('locked', 'c/1998')")
	shop.Exec("INSERT INTO documents VALUES ('z', 'old/1997', 123)")
	expect("add a x", 1, "document x belongs to another tenant")
	expect("add a/b x y x", 0, "x INV-1998-999999\ny INV-1998-1000000\nx INV-1998-999999\n")
	expect("add old z", 0, "z INV-1997-000123\n")

	// A key that was not imported allocates nothing, so its document gets the next number after the import.
	const load = "INSERT INTO sequence_keys VALUES ('invoices', 'o''neil/1998', 1)"
	shop.Exec("INSERT INTO documents VALUES ('first', 'o''neil/1998', 1), ('second', 'o''neil/1998', NULL)")
	s.suspendKeys(t)
	expect("add o'neil second", 1, "are suspended") // An import would be the wrong remedy.
	inSeqd("SELECT seqd.resume_keys('invoices', skip => 0)")
	expect("add o'neil second", 1, load)
	inSeqd(load)
	expect("add o'neil second", 0, "second INV-1998-000002\n")

	// More than a batch of bad documents come first.
	shop.Exec("INSERT INTO documents SELECT 'full' || i, 'full/1998' FROM generate_series(1, 100) i")
	shop.Exec("INSERT INTO documents VALUES ('valid', 'c/1998')")
	tx, err := shop.Begin(t.Context())
	must.OK(t, err)
	_, err = tx.Exec(t.Context(), "SELECT FROM documents WHERE id = 'locked' FOR UPDATE")
	must.OK(t, err)
	expect("retry", 1, "reached maximum value", "lock timeout", "valid INV-1998-000002\n", "without a number: 102")
	must.OK(t, tx.Rollback(t.Context()))

	// PostgreSQL stops responding in step 3.
	frozen := s.listen(t, func(at point) bool {
		if at.step == 3 {
			<-t.Context().Done()
		}
		return at.step != 3
	})

	must.OK(t, writeFiles(frozen, map[string]string{"limit": "1"}))
	shop.Exec("DELETE FROM documents WHERE id <> 'locked'")
	p.expect(t, frozen, "retry", 1, "timed out after 1")

	s.deleteInvoices(t)
	inSeqd("ALTER SEQUENCE invoices NO MAXVALUE")
}

// suspendKeys suspends the keys with a dump that fails to load.
func (s *site) suspendKeys(t *testing.T) {
	const dump = "SET check_function_bodies = off; COPY sequence_keys FROM STDIN"
	_, err := s.seqd(t).PgConn().CopyFrom(t.Context(), strings.NewReader("invoices\ta\t1\nmissing\ta\t1\n"), dump)
	if err == nil {
		t.Fatal("the dump was loaded")
	}
}

// runPython runs a script of testdata that imports the Python program. It leaves both servers empty.
func (s *site) runPython(t *testing.T, script string) {
	dir := t.TempDir()
	sockets := s.listen(t, func(point) bool { return true })
	for _, name := range []string{"invoices.py", "ids.py"} {
		text := host.ReplaceAllString(seqdserver.Sources(t, manual.Example(t, name)), sockets+"/$1")
		must.OK(t, writeFiles(dir, map[string]string{name: text}))
	}

	ctx, cancel := context.WithTimeout(t.Context(), 2*seqdserver.StartTimeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, clientenv.Python(t), "-c", seqdserver.Sources(t, "testdata/"+script))
	cmd.Dir = dir
	cmd.WaitDelay = time.Second
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}

	s.deleteInvoices(t)
}

// deleteInvoices deletes all documents and keys.
func (s *site) deleteInvoices(t *testing.T) {
	s.shop(t).Exec("TRUNCATE documents")
	s.seqd(t).Exec("DELETE FROM sequence_keys")
	must.OK(t, s.cluster.AwaitApplied())
}
