package e2e

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/scenario"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/target"
)

var rewrite = flag.Bool("rewrite", false, "make TestRecordings write PostgreSQL's output into the scenario files")

// TestRecordings checks that PostgreSQL still produces the output in the scenario files. It does not run seqd, so it
// repeats a file only if that file, the build of PostgreSQL or the code that runs it has changed.
func TestRecordings(t *testing.T) {
	t.Parallel()

	thePostgres(t) // Skip once rather than for each file.

	// These files can change what PostgreSQL returns for any scenario.
	shared := seqdserver.Sources(t, "harness/pgserver/*.go", "harness/scenario/*.go", "harness/target/target.go",
		"harness/target/sessions.go", "harness/wireclient/*.go")
	extension := seqdserver.Sources(t, "../../examples/seqd_keys/*")
	checked := 0
	for _, file := range scenarioFiles(t) {
		t.Run(title(file), func(t *testing.T) {
			reference := thePostgres
			if scenario.FromPostgres18(file.Path) {
				reference = thePostgres18
			}

			pg := reference(t)
			if *rewrite {
				record(t, file, pg)
				return
			}

			inputs := pg.Server.Build + shared + file.String()
			if strings.Contains(file.String(), "seqd_keys") {
				inputs += extension
			}

			seqdserver.UnlessPassed(t, "recording-"+title(file), inputs, func() bool {
				checked++
				return recheck(t, file, pg)
			})
		})
	}

	if !*rewrite {
		fmt.Printf("recordings: ran %d files on PostgreSQL; the others are unchanged since they last passed\n", checked)
	}
}

// recheck runs every case of a file on PostgreSQL. It reports each difference, and whether there was none.
func recheck(t *testing.T, f *scenario.File, pg *target.Postgres) bool {
	same := true
	for _, c := range f.Cases {
		if report := runCase(c, pg, false); report != "" {
			pgserver.ReportRecording(t, pg.Server.Build, "PostgreSQL differs from "+place(f, c)+"\n"+report)
			same = false
		}
	}

	return same
}

// record writes PostgreSQL's answers into the file.
func record(t *testing.T, f *scenario.File, pg *target.Postgres) {
	pgserver.WarnIfNotRecorded(t, pg.Server.Build)
	for _, c := range f.Cases {
		env, err := pg.Fresh(c.NeedsDisk())
		if err != nil {
			t.Fatal(err)
		}

		outs, err := scenario.Run(c, env, scenario.Mode{Record: true})
		_ = env.Close()
		if err != nil {
			t.Fatalf("%s, case %s: %v\n%s", f.Path, c.Title, err, env.Log())
		}

		scenario.Record(c, outs)
	}

	old, err := os.ReadFile(f.Path)
	if err != nil {
		t.Fatal(err)
	}

	if text := f.String(); text != string(old) {
		if _, err := scenario.Parse(f.Path, text); err != nil {
			t.Fatalf("cannot parse the recorded file: %v", err)
		}
		if err := os.WriteFile(f.Path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		fmt.Println("recorded", f.Path)
	}
}
