package repocheck

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/alecthomas/kong"

	"seqd/cmd/seqd/config"
)

// pages returns the documents of the repository by path, without blocks of code.
func pages(t *testing.T) map[string]string {
	t.Helper()
	found := map[string]string{}
	for _, pattern := range []string{"*.md", "docs/*.md"} {
		files, err := filepath.Glob(filepath.Join("..", "..", filepath.FromSlash(pattern)))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			found[path.Join(path.Dir(pattern), filepath.Base(file))] = withoutCode(string(text))
		}
	}
	if len(found) < 10 {
		t.Fatalf("found only %d pages: looking in the wrong place", len(found))
	}
	return found
}

// withoutCode takes out fenced blocks.
func withoutCode(text string) string {
	var b strings.Builder
	fenced := false
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "```") {
			fenced = !fenced
		} else if !fenced {
			b.WriteString(line)
		}
	}
	return b.String()
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	marker  = regexp.MustCompile(`<a id="([^"]+)">`)
	quoted  = regexp.MustCompile("`([^`]+)`")
)

// anchors are the places in a page that a link can name: its headings, as GitHub names them,
// and its markers.
func anchors(text string) map[string]bool {
	found := map[string]bool{}
	for _, m := range marker.FindAllStringSubmatch(text, -1) {
		found[m[1]] = true
	}
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		name := strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case unicode.IsLetter(r), unicode.IsDigit(r), r == '-', r == '_':
				return unicode.ToLower(r)
			}
			return -1
		}, m[1])
		first := name
		for n := 1; found[name]; n++ {
			name = first + "-" + strconv.Itoa(n)
		}
		found[name] = true
	}
	return found
}

func TestLinksLeadSomewhere(t *testing.T) {
	all := pages(t)
	for page, text := range all {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			file, anchor, _ := strings.Cut(m[1], "#")
			target := page
			if file != "" {
				target = path.Join(path.Dir(page), file)
			}
			if _, err := os.Stat(filepath.Join("..", "..", filepath.FromSlash(target))); err != nil {
				t.Errorf("%s: a link to %s, which is not there", page, m[1])
			} else if anchor != "" && !anchors(all[target])[anchor] {
				t.Errorf("%s: a link to %s, but %s has no such heading", page, m[1], target)
			}
		}
	}
}

// TestAlertsLeadToTheManual: whoever is woken by an alert finds the place that it names.
func TestAlertsLeadToTheManual(t *testing.T) {
	rules, err := os.ReadFile(filepath.Join("..", "packaging", "monitoring", "seqd.rules.yml"))
	if err != nil {
		t.Fatal(err)
	}
	all := pages(t)
	alerts := regexp.MustCompile(`(?s)- alert: (\w+).*?\n        annotations:.*?runbook: ([^#\n]+)#(\S+)`).FindAllStringSubmatch(string(rules), -1)
	if want := strings.Count(string(rules), "- alert: "); len(alerts) != want {
		t.Errorf("%d of %d alerts name a place", len(alerts), want)
	}
	for _, m := range alerts {
		if page := all[m[2]]; !anchors(page)[m[3]] || !strings.Contains(page, m[1]) {
			t.Errorf("%s has no heading %s, or does not know %s", m[2], m[3], m[1])
		}
	}
}

// Names of code that pages may give: a path with or without a function, a package's name, a test.
var (
	codePath = regexp.MustCompile(`^([\w./*-]+/[\w.*-]*|[\w*-]+\.go)(?::(\w+))?$`)
	codeName = regexp.MustCompile(`^([a-z]+)\.([A-Z]\w*)$`)
	codeTest = regexp.MustCompile(`^Test\w+$`)
	folders  = regexp.MustCompile(`^(cmd|engine|protocol|raftfsm|server)/`)
)

// TestPagesNameCodeThatIsThere: who follows a page into the code finds what it names.
func TestPagesNameCodeThatIsThere(t *testing.T) {
	sources := map[string]string{}
	goFiles(t, func(file string, source []byte) { sources[file] = string(source) })
	for page, text := range pages(t) {
		for _, m := range quoted.FindAllStringSubmatch(text, -1) {
			if name := codeName.FindStringSubmatch(m[1]); name != nil {
				folder := name[1] + "/*.go"
				if declared(sources, folder, "") && !declared(sources, folder, name[2]) {
					t.Errorf("%s names %s, which is not there", page, m[1])
				}
				continue
			}
			name := codePath.FindStringSubmatch(m[1])
			switch {
			case codeTest.MatchString(m[1]):
				if !declared(sources, "", m[1]) {
					t.Errorf("%s names the test %s, which is not there", page, m[1])
				}
			case name == nil || !strings.HasSuffix(name[1], ".go") && !folders.MatchString(name[1]):
			case !strings.HasSuffix(name[1], ".go"):
				if found, _ := filepath.Glob(filepath.Join("..", "..", filepath.FromSlash(name[1]))); len(found) == 0 {
					t.Errorf("%s names %s, which is not there", page, name[1])
				}
			case !declared(sources, name[1], name[2]):
				t.Errorf("%s names %s, which is not there", page, m[1])
			}
		}
	}
}

// Words of commands that pages may give: a flag, a target of the Makefile.
var (
	flagName   = regexp.MustCompile("(?:^|[\\s`\\[(])--([a-z][a-z-]+)")
	makeTarget = regexp.MustCompile("(?m)(?:`|^ {4})make ([a-z][a-z-]*)")
	flagRow    = regexp.MustCompile("(?m)^\\| (`--.*?) \\|")
)

// othersFlags are those of other programs.
var othersFlags = map[string]bool{"no-security-labels": true, "inserts": true, "roles-only": true, "schema-only": true}

// TestPagesNameFlagsAndTargetsThatAreThere also has every flag of the server in the table of
// docs/running.md.
func TestPagesNameFlagsAndTargetsThatAreThere(t *testing.T) {
	cli, err := kong.New(&config.CLI{})
	if err != nil {
		t.Fatal(err)
	}
	flags, ofServer := map[string]bool{"version": true}, map[string]bool{} // asked reads --version
	collect := func(node kong.Visitable, next kong.Next) error {
		if f, ok := node.(*kong.Flag); ok {
			flags[f.Name] = true
			for _, alias := range f.Aliases {
				flags[alias] = true
			}
		}
		return next(nil)
	}
	if err := kong.Visit(cli.Model, collect); err != nil {
		t.Fatal(err)
	}
	for _, f := range cli.Model.Children[0].Flags { // serve
		ofServer[f.Name] = true
	}
	makefile, err := os.ReadFile(filepath.Join("..", "..", "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	all := pages(t)
	for page, text := range all {
		for _, m := range flagName.FindAllStringSubmatch(text, -1) {
			if !flags[m[1]] && !othersFlags[m[1]] {
				t.Errorf("%s names the flag --%s, which is not there", page, m[1])
			}
		}
		for _, m := range makeTarget.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(string(makefile), "\n"+m[1]+":") {
				t.Errorf("%s names make %s, which is not there", page, m[1])
			}
		}
	}
	for _, row := range flagRow.FindAllStringSubmatch(all["docs/running.md"], -1) {
		for _, m := range flagName.FindAllStringSubmatch(row[1], -1) {
			delete(ofServer, m[1])
		}
	}
	for name := range ofServer {
		t.Errorf("docs/running.md has no row for --%s", name)
	}
}

// declared tells whether a file, whose path may lack its beginning or have stars in its name,
// declares a name; "" stands for any file, or any name.
func declared(sources map[string]string, file, name string) bool {
	declaration := regexp.MustCompile(`(?m)^(func (\([^)]*\) )?|type |var |const |\t)` + name + `\b`)
	for at, source := range sources {
		parts := strings.Split(at, "/")
		if n := strings.Count(file, "/") + 1; file != "" && n <= len(parts) {
			at = strings.Join(parts[len(parts)-n:], "/")
		}
		if ok, _ := path.Match(file, at); (ok || file == "") && (name == "" || declaration.MatchString(source)) {
			return true
		}
	}
	return false
}
