package e2e

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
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
	shared, checked := recordingInputs(t), 0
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
			// The cache is used only as a record of the files that have passed.
			_, err := seqdserver.Cached("recording-"+title(file), pg.Server.Build+shared+file.String(), func(string) error {
				checked++
				return recheck(t, file, pg)
			})
			if !errors.Is(err, errDiffers) {
				must.OK(t, err)
			}
		})
	}
	if !*rewrite {
		fmt.Printf("recordings: ran %d files on PostgreSQL; the others are unchanged since they last passed\n", checked)
	}
}

// recordingInputs returns the text of the files that can change what PostgreSQL returns for any scenario.
func recordingInputs(t *testing.T) string {
	var all strings.Builder
	for _, pattern := range []string{
		"harness/pgserver/*.go", "harness/scenario/*.go", "harness/target/*.go", "harness/wireclient/*.go",
		"../packaging/postgresql/seqd_keys/*",
	} {
		paths, err := filepath.Glob(pattern)
		if err != nil || len(paths) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			must.OK(t, err)
			all.Write(text)
		}
	}
	return all.String()
}

var errDiffers = errors.New("PostgreSQL differs from the recording")

// recheck runs every case of a file on PostgreSQL. It reports each difference, and then returns errDiffers.
func recheck(t *testing.T, f *scenario.File, pg *target.Postgres) (err error) {
	for _, c := range f.Cases {
		if report := play(c, pg, false); report != "" {
			pgserver.ReportRecording(t, pg.Server.Build, "PostgreSQL differs from "+place(f, c)+"\n"+report)
			err = errDiffers
		}
	}
	return err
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
