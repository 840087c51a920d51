package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/pgserver"
)

// windowsLines are lines that a user might type into psql on Windows. They are stored here in UTF-8.
var windowsLines = []string{
	`CREATE SEQUENCE "Zähler" START 7;`, `SELECT nextval('"Zähler"') AS "größe €";`, `\ds`, `\d "Zähler"`, `\encoding`,
	`SELECT 'Müller' FROM "Übung";`, `SELECT chr(1071);`, `CREATE SEQUENCE IF NOT EXISTS "Zähler";`,
	`COMMENT ON SEQUENCE "Zähler" IS '„…“ – ™';`,
	`\ds+`, `COPY (SELECT 'ÄÖÜß') TO STDOUT;`, `\encoding LATIN1`, `SELECT 'ä' AS "ä";`,
	`\encoding UTF8`, `SELECT chr(228) AS ae;`, `\encoding SJIS`,
	`SELECT chr(12477);`, `\encoding`, `\encoding nosuch`,
}

// TestEncodings checks that psql prints the same bytes for both servers in various client encodings, and that seqd can
// load a dump in LATIN1 and reproduce it.
func TestEncodings(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	dump := pgserver.Program(t, "pg_dump")
	pg, seqd := ownServers(t)

	latin1 := func(text string) string {
		var b strings.Builder
		for _, r := range text {
			if special := strings.IndexRune("€…™–“”„", r); special >= 0 {
				b.WriteByte(map[rune]byte{
					'€': 0x80, '…': 0x85, '™': 0x99, '–': 0x96, '“': 0x93, '”': 0x94, '„': 0x84,
				}[r])
			} else {
				b.WriteByte(byte(r))
			}
		}

		return b.String()
	}

	windows := func(addr string) string {
		return clientRunAs(t, addr, "postgres", latin1(marked(windowsLines)), psql, "-X",
			"-d", "dbname=postgres client_encoding=WIN1252")
	}

	of := windows(pg)
	if !strings.Contains(of, latin1("größe €")) || !strings.Contains(of, "\x83\x5c") {
		t.Errorf("PostgreSQL's output is not in the client encodings:\n%q", of)
	}

	compareBlocks(t, of, windows(seqd))

	file := filepath.Join(t.TempDir(), "latin1.sql")
	for _, line := range []string{
		`COMMENT ON SEQUENCE "Zähler" IS 'Zählt Bücher'`,
		`CREATE TABLE "Bücher" (id int DEFAULT nextval('"Zähler"'), "größe" text DEFAULT 'groß')`,
	} {
		if out := clientRun(t, pg, psql, "-X", "-q", "-d", "postgres", "-c", line); out != "" {
			t.Fatal(out)
		}
	}

	if out := clientRun(t, pg, dump, "-E", "LATIN1", "-f", file, "postgres"); out != "" {
		t.Fatal(out)
	}

	_ = clientRun(t, seqd, psql, "-X", "-q", "-d", "postgres", "-c", `DROP SEQUENCE "Zähler"`)
	if out := clientRun(t, seqd, psql, "-X", "-q", "-o", os.DevNull, "-d", "postgres", "-f", file); out != "" {
		t.Errorf("loading the dump printed the following, want no output:\n%s", out)
	}

	text, err := os.ReadFile(file)
	if err != nil || !strings.Contains(string(text), latin1("Zählt Bücher")) {
		t.Fatalf("the dump is unreadable (error: %v) or not in LATIN1:\n%s", err, text)
	}

	again := clientRun(t, seqd, dump, "-E", "LATIN1", "postgres")
	if want, got := whoDumped.ReplaceAllString(string(text), ""), whoDumped.ReplaceAllString(again, ""); got != want {
		t.Errorf("a second dump differs from the dump that was loaded: %s", firstDifference(want, got))
	}
}
