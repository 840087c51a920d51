package invoices

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/e2e/harness/tooltest"
)

// TestLateWriter keeps processes between steps 2 and 3 while seqd is restored, and then follows the manual.
//
// The backup has the number 1. The old cluster then numbers the documents of each case in order. A name says what
// becomes of the number: it is stored, lost with its process, or stored late. The restore gives its gaps to the waiting
// documents in the order of their names.
func TestLateWriter(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)

	const duplicate, notImported = "duplicate key value", "were not imported"
	for _, p := range []program{goProgram(t), pythonProgram(t)} {
		for name, c := range map[string]struct{ documents, symptom string }{
			"behind":                      {"z-late a-lost stored", duplicate},
			"ahead":                       {"stored a-lost b-lost late", notImported},
			"ahead, with a second number": {"b-lost stored c-lost a-late", notImported},
			"behind and ahead":            {"z-late b-lost c-lost stored d-lost a-late", notImported},
		} {
			t.Run(p.name+"/"+name, func(t *testing.T) {
				o := startOffice(t, p)
				o.restoreDuring(strings.Fields(c.documents))

				// The failing document comes first in the retry job, and must not keep it from the others.
				o.shop.Exec("INSERT INTO documents VALUES ('new', 'acme/2026'), ('other', 'bolt/2026')")
				o.expect("retry", 1, c.symptom, "other INV-2026-000001")
				if c.symptom == duplicate {
					o.expect("retry", 1, "documents without a number: 1")
				}

				if gaps := o.followManual(); len(gaps) > 0 {
					t.Errorf("these gaps remain: %v", gaps)
				}
				o.wantGapless()
			})
		}
	}
}

// The manual's last step must also show a gap before a key's first document.
func TestManualListsEveryGap(t *testing.T) {
	shop := tooltest.InPostgres(t, `CREATE TABLE documents (number_key text, number bigint);
INSERT INTO documents VALUES ('a', 1), ('a', 2), ('a', NULL), ('b', 2), ('b', 3), ('b', 6)`)

	listGaps := manual.Code(t, "docs/gapless.md", "A late writer")[4]
	if gaps := fmt.Sprint(shop.Rows(listGaps)); gaps != "[[b 1 1] [b 4 5]]" {
		t.Errorf("the query lists %s", gaps)
	}
}

// An operator who has only deleted the contradicting requests is left with a gap, which the manual must show.
func TestLateWriterAfterTheShortRemedy(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)

	o := startOffice(t, goProgram(t))
	o.restoreDuring([]string{"z-late", "a-lost", "stored"})

	out := o.run("seqd advance ids.yaml || true")
	tooltest.WantLine(t, out, "error: invoices: ", `"A late writer" in docs/gapless.md`)
	o.ids.Exec(suggestedDelete.FindString(out))
	o.expect("retry", 0, "a-lost INV-2026-000005")

	if gaps := fmt.Sprint(o.followManual()); gaps != "[[acme/2026 3 3]]" {
		t.Errorf("the manual shows the gaps %s", gaps)
	}
}

var (
	suggestedDelete = regexp.MustCompile("DELETE FROM .*;")
	freedNumber     = regexp.MustCompile(`the number (\d+) of key "(.*?)",`)
)

// office has a program, its database, and one seqd server that can be restored at the same address.
type office struct {
	t         *testing.T
	program   program
	postgres  *pgserver.Server
	server    *seqdserver.Server
	ids, shop *sqltest.Conn

	dir, address, node string
}

func startOffice(t *testing.T, p program) *office {
	o := &office{t: t, program: p, dir: t.TempDir(), address: ports.AddrForTest(t), node: ports.AddrForTest(t)}
	o.postgres = pgserver.ForTest(t, pgserver.Options{})
	o.start("old")
	setUp(t, o.postgres, o.server.DSN())

	o.shop = sqltest.Connect(t, o.postgres.DSN("shop"))
	o.ids = sqltest.Connect(t, o.idsDSN())
	must.OK(t, writeFiles(o.dir, map[string]string{"ids.yaml": fmt.Sprintf(`
seqd: %q
databases: {shop: %q}
sequences:
  invoices: {keys: gapless, queries-without-key: none, queries: {shop: "SELECT number_key, id, number FROM documents"}}
`, o.idsDSN(), o.postgres.DSN("shop"))}))

	return o
}

func (o *office) idsDSN() string { return "postgres://postgres@" + o.address + "/ids" }

func (o *office) start(dataDir string) {
	o.server = seqdserver.ForTest(o.t, seqdserver.Options{
		DataDir: filepath.Join(o.dir, dataDir),
		Listen:  o.address,
		Args:    []string{"--cluster-listen", o.node},
	})
}

func (o *office) run(command string) string {
	o.t.Helper()
	return tooltest.Shell(o.t, o.dir, []string{command})
}

// listen starts proxies for a process of the program.
func (o *office) listen(reach func(point) bool) string {
	return listen(o.t, o.postgres.Addr(), slices.Repeat([]string{o.address}, nodes), reach)
}

func (o *office) expect(args string, wantStatus int, want ...string) {
	o.t.Helper()
	o.program.expect(o.t, o.listen(func(point) bool { return true }), args, wantStatus, want...)
}

// holdBack starts a process that numbers a document, and stops it before step 3. The result lets it finish.
func (o *office) holdBack(document string) (finish func()) {
	reached := make(chan struct{})
	released := make(chan struct{})
	sockets := o.listen(func(at point) bool {
		if at == (point{false, 3}) {
			close(reached)
			<-released
		}
		return true
	})

	process, err := o.program.start(sockets, []string{"add", "acme", document})
	must.OK(o.t, err)
	sqltest.Eventually(o.t, "the process has its number", func() bool {
		select {
		case <-reached:
			return true
		default:
			return false
		}
	})

	return func() {
		close(released)
		if status, out, err := process.wait(); status != 0 || err != nil {
			o.t.Fatalf("the late writer has failed with the status %d and %v:\n%s", status, err, out)
		}
	}
}

// restoreDuring takes a backup, numbers the documents as TestLateWriter describes, and restores the backup.
func (o *office) restoreDuring(documents []string) {
	o.shop.Exec("INSERT INTO documents VALUES ('first', 'acme/2026')")
	o.expect("add acme first", 0, "INV-2026-000001")
	o.run("seqd backup backup --node " + o.node)

	var late []func()
	for _, document := range documents {
		o.shop.Exec("INSERT INTO documents VALUES ($1, 'acme/2026')", document)
		switch {
		case strings.HasSuffix(document, "late"):
			late = append(late, o.holdBack(document))
		case strings.HasSuffix(document, "lost"):
			o.ids.Exec("SELECT nextval('invoices', 'acme/2026', $1)", document)
		default:
			o.expect("add acme "+document, 0, "INV-2026-")
		}
	}

	must.OK(o.t, o.server.Stop())
	o.run("seqd restore backup --data-dir new")
	o.start("new")
	o.ids = sqltest.Connect(o.t, o.idsDSN())
	tooltest.WantLine(o.t, o.run("seqd advance ids.yaml --resume"), "The hold has ended")

	for _, finish := range late {
		finish()
	}
}

// followManual takes steps 2 to 5, and returns the gaps that the last one lists.
func (o *office) followManual() sqltest.Rows {
	code := manual.Code(o.t, "docs/gapless.md", "A late writer")
	list := strings.TrimPrefix(strings.TrimSpace(code[0]), "sudo ")
	assign := strings.TrimPrefix(strings.TrimSpace(code[3]), "sudo ")
	listGaps := code[4]

	var freed [][]string
	for {
		out := o.run(list + " || true")
		statement := suggestedDelete.FindString(out)
		if statement == "" {
			break
		}

		freed = append(freed, freedNumber.FindAllStringSubmatch(out, -1)...)
		o.ids.Exec(statement)
	}

	for _, match := range freed {
		here := strings.NewReplacer("1004", match[1], "acme/2026", match[2])
		o.giveAway(here.Replace(code[1]), here.Replace(code[2]))
	}

	if out := o.run(assign + " || echo status $?"); strings.Contains(out, "status ") { // Step 5 handles such a gap.
		tooltest.WantLine(o.t, out, "status 1")
		tooltest.WantLine(o.t, out, "warning: invoices: no document has")
	}
	o.expect("retry", 0, "")
	return o.shop.Rows(listGaps)
}

// giveAway takes step 3 for one number, with the step's two statements.
func (o *office) giveAway(listDocuments, insert string) {
	documents := o.shop.Rows("SELECT id, number IS NOT NULL FROM (" + strings.Trim(listDocuments, "; \n") + ") d")
	if slices.ContainsFunc(documents, func(row []string) bool { return row[1] == "t" }) {
		return
	}

	for _, row := range documents {
		err := o.ids.TryExec(strings.Replace(insert, "doc-7", row[0], 1))
		if err == nil {
			return
		}
		if !strings.Contains(err.Error(), "already has the value") {
			o.t.Fatal(err)
		}
	}
}

// wantGapless checks that the next document continues a complete series, and that seqd agrees with every document.
func (o *office) wantGapless() {
	o.shop.Exec("INSERT INTO documents VALUES ('last', 'acme/2026')")
	count := sqltest.Value[int64](o.shop, "SELECT count(*) FROM documents WHERE number_key = 'acme/2026'")
	o.expect("add acme last", 0, fmt.Sprintf("INV-2026-%06d", count))

	const complete = "SELECT count(DISTINCT number) FROM documents WHERE number_key = 'acme/2026' AND number <= $1"
	if n := sqltest.Value[int64](o.shop, complete, count); n != count {
		o.t.Errorf("%d documents have %d of the first numbers", count, n)
	}

	if out := o.run("seqd advance ids.yaml --gaps fill --dry-run"); strings.Contains(out, "invoices: ") {
		o.t.Errorf("seqd does not agree with the documents:\n%s", out)
	}
}
