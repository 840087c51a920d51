package testserver

import (
	"maps"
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
	for _, v := range strictOf(mustRead(t, filepath.Join(root, "tests"))) {
		got = append(got, v.name+"="+v.value)
	}

	if want := []string{"A=1", "C=x # y", "D=z", "E=a#b", "F=", "G=g"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := strictOf(mustRead(t, filepath.Join(root, "other"))); got != nil {
		t.Errorf("the search has left the repository, and found %q", got)
	}
}

func TestDotenvEncodings(t *testing.T) {
	got := strictOf(filesWith(t, map[string]string{".env": "\xff\xfeA\x00=\x00\xfc\x00"}))
	if len(got) != 1 || got[0].value != "ü" {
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

// TestSyntax checks the forms in which libraries read a line.
func TestSyntax(t *testing.T) {
	const url = "postgres://127.0.0.2/live"

	for _, c := range []struct{ text, redirected, refused string }{
		{text: "\uFEFFA=" + url + "\r\nexport B = \"" + url + "\" # comment\r\nC='" + url + "'\r\nMODE=test\r\n",
			redirected: "A B C"},
		{text: "A=`" + url + "`", redirected: "A"},
		{text: "A: " + url, redirected: "A"},
		{text: "export A:\t'" + url + "' # comment\r\n", redirected: "A"},
		{text: "# comment\rA=" + url + "\rB: " + url, redirected: "A B"},
		{text: "MODE=test\rA=" + url + "\r", redirected: "A"},
		{text: "DB_HOST: 127.0.0.2\nDB_PORT: 5432\nDB_NAME: live", redirected: "DB_HOST DB_NAME DB_PORT"},
		{text: "DB_HOST=127.0.0.2\nDB_PORT: 3306", redirected: "DB_HOST DB_PORT"},
		{text: "DB_HOST=127.0.0.2\rDB_NAME=live\r", redirected: "DB_HOST DB_NAME"},
		{text: "PGSERVICE: live\nPGHOSTADDR: 127.0.0.2", redirected: "PGHOSTADDR PGSERVICE"},
		{text: "A:\r\n  " + url + "\nB=\n'" + url + "'\nC=\"\n" + url + "\"\n\u00a0D\n=" + url, redirected: "A B C D"},
		{text: "QUOTE='tis\nA: " + url + "\nB='b'", redirected: "A"},
		{text: "A=" + url + "\nA: unused", redirected: "A"},
		{text: "A: host=127.0.0.2 password=a#b dbname=live", redirected: "A"},
		{text: "reports.url=" + url + "\nmy-url: " + url,
			redirected: "my-url reports.url", refused: "reports.url my-url"},

		{text: "# A: " + url + "\r# B=" + url},
		{text: url + "\nA:" + url},
		{text: "A=" + url + "\nA=sqlite://"},
		{text: "DB_HOST: 127.0.0.2\nDB_PORT: 3306#mysql"},
		{text: "NOTE: \"say \\\"hello\\\"\nDB_HOST: 127.0.0.2\n\""},
	} {
		if set, refused := redirect(filesWith(t, map[string]string{".env": c.text})); set != c.redirected ||
			refused != c.refused {
			t.Errorf("%+q: redirected %q, and refused %q", c, set, refused)
		}
	}
}

func TestSeveralFiles(t *testing.T) {
	const url = "A=postgres://127.0.0.2/live"
	const mysql, own = "DB_CONNECTION=mysql\nDB_HOST=127.0.0.2", "DB_HOST=127.0.0.2\nDB_PORT=5432"
	const unusual = "APP_DB_HOST=127.0.0.2\nAPP_DB_NAME=live"

	type files = map[string]string
	for _, c := range []struct {
		files               files
		redirected, refused string
	}{
		{files{".env": url, ".env.test": "A="}, "A", ""},
		{files{".env": url, ".env.local": "A=sqlite://"}, "A", ""},
		{files{".env": "A=sqlite://", ".env.test.local": url}, "A", ""},
		{files{".env.local": "MODE=test", "../.env": url}, "A", ""},
		{files{".env": "DB_HOST=127.0.0.2", "../.env": "DB_CONNECTION=mysql"}, "DB_HOST", ""},
		{files{".env.local": "DB_HOST=127.0.0.2", "../.env": "DB_PORT=3306"}, "DB_HOST DB_PORT", ""},
		{files{".env": "POSTGRES_DB=a", ".env.local": "DB_PASSWORD=mysql"}, "POSTGRES_DB", ""},
		{files{".env.test": "A=sqlite://", "../.env": url}, "A", ""},
		{files{".env": own, ".env.testing": "DB_CONNECTION=sqlite"}, "DB_HOST DB_PORT", ""},
		{files{".env": "DB_PORT=3306", ".env.testing": "DB_CONNECTION=pgsql"}, "DB_PORT", ""},
		{files{".env": unusual, ".env.test": "APP_DB_HOST="}, "", "APP_DB_HOST"},

		{files{".env": "A=mysql://127.0.0.2/live", "../.env": url}, "", ""},
		{files{".env": mysql, "../.env": own}, "", ""},
		{files{".env": "MODE=test", "../.env": unusual}, "", ""},
		{files{".env": "MODE=test", "../.env": "NAME=M\xfcller"}, "", ""},
		{files{".env": mysql, ".env.test": "DB_NAME=test"}, "", ""},
		{files{".env.example": unusual, ".env.production": url, "../../.env": url}, "", ""},
	} {
		if set, refused := redirect(filesWith(t, c.files)); set != c.redirected || refused != c.refused {
			t.Errorf("%+q: redirected %q, and refused %q", c, set, refused)
		}
	}
}

func TestValuesFromFiles(t *testing.T) {
	set := newReadings(nil, filesWith(t, map[string]string{
		".env":      `A=postgres://127.0.0.2/live?schema=a` + "\n" + `JSON="{\"db\": \"postgres://127.0.0.2/live\"}"`,
		".env.test": "A=postgresql+asyncpg://127.0.0.2/test?schema=b",
	}), nil).overrides(temporary)

	const place = "://me:PW@127.0.0.1:7/app"
	if set["A"] != "postgresql+asyncpg"+place+"?schema=b" || set["JSON"] != `{"db": "postgres`+place+`"}` {
		t.Errorf("got %q", set)
	}
}

// filesWith writes files relative to a subdirectory of a repository, and reads them from there.
func filesWith(t *testing.T, files map[string]string) [][]variable {
	dir := filepath.Join(t.TempDir(), "repository", "tests")
	must.OK(t, os.MkdirAll(dir, 0o700))
	must.OK(t, os.Mkdir(filepath.Join(dir, "../.git"), 0o700))
	for name, text := range files {
		must.OK(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}

	return mustRead(t, dir)
}

func mustRead(t *testing.T, dir string) [][]variable {
	files, err := readDotenv(dir)
	must.OK(t, err)
	return files
}

func strictOf(files [][]variable) []variable { return files[len(files)-1] }

// redirect returns the names of the variables in the files that seqd run sets, and of those that prevent the run.
func redirect(files [][]variable) (redirected, refused string) {
	all := newReadings(nil, files, nil)
	set := all.overrides(temporary)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(set)), func(name string) bool {
		return !has(slices.Concat(files...), name)
	})

	return strings.Join(names, " "), namesOf(all.remaining(set))
}

func namesOf(problems []problem) string {
	var words []string
	for _, p := range problems {
		words = append(words, p.name)
	}
	return strings.Join(words, " ")
}
