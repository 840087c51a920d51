package advance

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/tooltest"
)

// TestMoveToSeqd follows docs/moving.md. Each table has lost its latest rows, and an old invoice is missing too.
func TestMoveToSeqd(t *testing.T) {
	t.Parallel()

	const page = "docs/moving.md"
	code := func(heading string, i int) string { return manual.Code(t, page, heading)[i] }

	shop := tooltest.InPostgres(t, code("The example", 0)+`
INSERT INTO orders SELECT FROM generate_series(1, 500); DELETE FROM orders WHERE id > 480;
INSERT INTO customers SELECT FROM generate_series(1, 70); DELETE FROM customers WHERE id = 70;
INSERT INTO documents SELECT 'doc-' || n, 'acme/2026', n FROM generate_series(1, 900) n; DELETE FROM documents WHERE number IN (17, 900);
INSERT INTO invoice_counters VALUES ('acme/2026', 900)`)

	c := &company{t: t, dir: t.TempDir(), eu: shop, us: shop, ids: tooltest.InSeqd(t, code("1. Create the sequences", 0))}
	file := c.localize(code("2. Say where the IDs are", 0))
	c.save("ids.yaml", file)

	for _, step := range []string{"3. Preview the move", "4. Stop the applications, and advance"} {
		shown := transcript.FindStringSubmatch(manual.Section(t, page, step))
		must.OK(t, manual.CheckOutput(shown[1], shown[2], c.run(shown[1]+" 2>progress | grep -v superuser")))
	}

	shop.Exec(code("5. Switch to seqd", 0))
	lines := slices.DeleteFunc(strings.Split(file, "\n"), func(line string) bool { return strings.Contains(line, "invoice_counters") })
	c.save("ids.yaml", strings.Join(lines, "\n"))

	var first [3]int64
	must.OK(t, c.ids.Conn.QueryRow(t.Context(), code("5. Switch to seqd", 1)).Scan(&first[0], &first[1], &first[2]))
	if first != [3]int64{501, 71, 901} {
		t.Errorf("the first IDs are %v", first)
	}

	shop.Exec("INSERT INTO orders VALUES (501); INSERT INTO customers VALUES (71); INSERT INTO documents VALUES ('doc-901', 'acme/2026', 901), ('new', 'acme/2026', NULL)")
	if out := c.run("seqd advance ids.yaml --check", "seqd advance ids.yaml"); regexp.MustCompile(`warning: \w+:|assigned`).MatchString(out) {
		t.Errorf("after the move:\n%s", out)
	}
}
