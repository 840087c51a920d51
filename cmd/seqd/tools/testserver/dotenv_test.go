package testserver

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

func TestReadDotenv(t *testing.T) {
	root := t.TempDir()
	text := "\uFEFFA=1\r\n# B=2\nexport C = \"x # y\" # comment\nD='z'\nE=a#b # comment\nF=\n\uFEFFG='g';"
	must.OK(t, os.WriteFile(filepath.Join(root, ".env"), []byte(text), 0o600))
	must.OK(t, os.MkdirAll(filepath.Join(root, "tests", ".env"), 0o700)) // A virtual environment of Python.
	must.OK(t, os.MkdirAll(filepath.Join(root, "other", ".git"), 0o700))

	var got []string
	for _, v := range mustRead(t, filepath.Join(root, "tests")).strict {
		got = append(got, v.name+"="+v.value)
	}

	if want := []string{"A=1", "C=x # y", "D=z", "E=a#b", "F=", "G=g"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := mustRead(t, filepath.Join(root, "other")).strict; got != nil {
		t.Errorf("the search has left the repository, and found %q", got)
	}
}

func TestDotenvEncodings(t *testing.T) {
	if got := filesWith(t, "", "\xff\xfeA\x00=\x00\xfc\x00").strict; len(got) != 1 || got[0].value != "ü" {
		t.Errorf("UTF-16: got %q", got)
	}

	for _, text := range []string{"A=\xfc", "A\x00=\x001\x00"} {
		root := t.TempDir()
		must.OK(t, os.WriteFile(root+"/.env", []byte(text), 0o600))
		if _, err := readDotenv(root + "/tests"); err == nil || !strings.HasPrefix(err.Error(), root+"/.env: line 1: ") {
			t.Errorf("%q: got %v, want an error that names the file", text, err)
		}
	}
}

// TestLenientLinesOnlyWarn checks the lines that only some libraries read, and that each warning's remedy ends it.
func TestLenientLinesOnlyWarn(t *testing.T) {
	const url = "postgres://127.0.0.2/live"

	for _, c := range []struct{ parent, text, warned, redirected string }{
		{text: "A: " + url, warned: "A"},
		{text: "export A:\t'" + url + "' # comment\r\n", warned: "A"},
		{text: "# comment\rA=" + url + "\rB: " + url, warned: "A B"},
		{text: "MODE=test\rA=" + url + "\r", warned: "A"},
		{text: "A: postgres://127.0.0.2/${DB_NAME}", warned: "A"},
		{text: "DB_HOST: 127.0.0.2\nDB_PORT: 5432\nDB_NAME: live", warned: "DB_HOST"},
		{text: "DB_HOST: 127.0.0.2", warned: "DB_HOST"},
		{text: "DB_PORT: 5432", warned: "DB_PORT"},
		{text: "PGSERVICE: live\nPGHOSTADDR: 127.0.0.2", warned: "PGSERVICE PGHOSTADDR"},
		{text: "reports.url=" + url + "\nmy-url: " + url, warned: "reports.url my-url"},
		{text: "A:\r\n  " + url + "\nB=\n'" + url + "'\nC=\"\n" + url + "\"\n\u00a0D\n=" + url, warned: "A B C D"},
		{text: "QUOTE='tis\nA: " + url + "\nB='b'", warned: "A"},
		{text: "A=" + url + "\nA: unused", warned: "A"},
		{text: "A: host=127.0.0.2 password=a#b dbname=live", warned: "A"},
		{parent: "A: " + url, text: "MODE: test", warned: "A"},

		{text: "DB_HOST=127.0.0.2\nDB_NAME: live", redirected: "DB_HOST DB_NAME"},
		{text: "DB_HOST=127.0.0.2\nDB_PORT: 3306", redirected: "DB_HOST DB_PORT"},
		{text: "DB_HOST=127.0.0.2\rDB_NAME=live\r", redirected: "DB_HOST DB_NAME"},
		{parent: "DB_HOST=127.0.0.2", text: "A: " + url, warned: "A", redirected: "DB_HOST"},

		{text: "DATABASE_URL: " + url + "\nPGHOST: 127.0.0.2\nPGHOSTADDR: 127.0.0.1\nPGSERVICE: "},
		{text: "# A: " + url + "\r# B=" + url},
		{text: "PGHOSTADDR: ${PGHOST}"},
		{text: "Database:\nDATABASE_URL=" + url + "\nEMPTY=\nDATABASE_URL='" + url + "'"},
		{text: "MODE=test\rDATABASE_URL=" + url},
		{text: url + "\nA:" + url},
		{parent: "A: " + url, text: "A: postgres://${PGHOST}:${PGPORT}/x"},
		{text: "DB_HOST: 127.0.0.2\nDB_PORT: 3306#mysql"},
		{text: "A=postgres://user:a#b@${PGHOST}:${PGPORT}/x"},
		{text: "NOTE: \"say \\\"hello\\\"\nDB_HOST: 127.0.0.2\n\""},
		{text: "DB_HOST: 127.0.0.2\nDB_PORT: 3306\nPOSTGRES_PORT: 5432\nREDIS_URL: redis://127.0.0.2"},
	} {
		files := filesWith(t, c.parent, c.text)
		set, warned := redirect(files, nil)
		if got := strings.Join(warned, " "); got != c.warned {
			t.Errorf("%q: got warnings about %q, want %q", c.text, got, c.warned)
		}

		for name := range strings.FieldsSeq(c.redirected) {
			if set[name] == "" {
				t.Errorf("%q: %s is not redirected", c.text, name)
			}
		}

		for _, name := range warned {
			v := files.lenient[slices.IndexFunc(files.lenient, func(v variable) bool { return v.name == name })]
			set, left := redirect(files, []string{name + "=" + v.value})
			if v.isLibpq() {
				set, left = redirect(filesWith(t, "", name+"="+v.value), nil)
			}

			if set[name] == "" || slices.Contains(left, name) {
				t.Errorf("%q: the remedy for %s has no effect", c.text, name)
			}
		}
	}
}

// TestExportedServiceHidesNoWarning covers the variables that seqd run removes, so that the file's values take effect.
func TestExportedServiceHidesNoWarning(t *testing.T) {
	files := filesWith(t, "", "PGSERVICE: live\nPGHOSTADDR: 127.0.0.2")
	if _, warned := redirect(files, []string{"PGSERVICE=test", "PGHOSTADDR=127.0.0.3"}); len(warned) != 2 {
		t.Errorf("got warnings about %q, want both variables", warned)
	}
}

// filesWith reads the .env of a subdirectory, in a repository whose root has the .env parent.
func filesWith(t *testing.T, parent, text string) dotenv {
	root := t.TempDir()
	must.OK(t, os.Mkdir(root+"/.git", 0o700))
	must.OK(t, os.Mkdir(root+"/tests", 0o700))
	must.OK(t, os.WriteFile(root+"/.env", []byte(parent), 0o600))
	must.OK(t, os.WriteFile(root+"/tests/.env", []byte(text), 0o600))

	return mustRead(t, root+"/tests")
}

func mustRead(t *testing.T, dir string) dotenv {
	files, err := readDotenv(dir)
	must.OK(t, err)
	return files
}

// redirect returns the variables that seqd run sets, and those about which it warns.
func redirect(files dotenv, environment []string) (set overrides, warned []string) {
	set = newSources(environment, files.strict).overrides(temporary)
	for _, warning := range files.remaining(environment, set, nil) {
		warned = append(warned, strings.Fields(warning)[0])
	}

	return set, warned
}
