package repocheck

import (
	"regexp"
	"strings"
	"testing"
)

// workarounds is the page that lists what seqd does about the behavior of the Raft libraries.
const workarounds = "raftfsm/README.md"

// uniqueness is the page that lists the code and the tests for each claim of the design.
const uniqueness = "engine/README.md"

// TestWorkaroundsDescribePinnedVersions keeps a Raft library from changing without a review of every workaround.
func TestWorkaroundsDescribePinnedVersions(t *testing.T) {
	page := read(t, workarounds)
	goMod := read(t, "go.mod")
	for _, library := range []string{
		"github.com/hashicorp/raft",
		"github.com/hashicorp/raft-boltdb/v2",
		"go.etcd.io/bbolt",
	} {
		described := regexp.MustCompile("(?m)^- `" + regexp.QuoteMeta(library) + "` (v\\S+)$").FindStringSubmatch(page)
		if described == nil {
			t.Errorf("%s names no version of %s", workarounds, library)
		} else if pinned := pinnedVersion(goMod, library); pinned != described[1] {
			t.Errorf("go.mod has %s %s, but %s describes %s; follow the steps for an upgrade on that page",
				library, pinned, workarounds, described[1])
		}
	}
}

// pinnedVersion returns the version of a module that go.mod requires, or a description of its replacement.
func pinnedVersion(goMod, module string) (version string) {
	directive := regexp.MustCompile(`(?m)^\s*(?:require |replace )?\s*"?` + regexp.QuoteMeta(module) +
		`"?\s+(.*?)\s*(?://.*)?$`)
	for _, m := range directive.FindAllStringSubmatch(goMod, -1) {
		if _, replacement, replaced := strings.Cut(m[1], "=>"); replaced {
			return "replaced by" + replacement
		}
		version = m[1]
	}

	return version
}

func TestPinnedVersion(t *testing.T) {
	const required = "require (\n\ta/raft v1.7.3 // indirect\n\ta/raft-boltdb v2.0.0\n)\n"
	for goMod, want := range map[string]string{
		required:                                 "v1.7.3",
		"require a/raft v1.8.0\n":                "v1.8.0",
		required + "replace a/raft => ../raft\n": "replaced by ../raft",
		"replace (\n\ta/raft v1.7.3 => b/raft v1.7.3\n)\n" + required: "replaced by b/raft v1.7.3",
	} {
		if got := pinnedVersion(goMod, "a/raft"); got != want {
			t.Errorf("got %q, want %q, for:\n%s", got, want, goMod)
		}
	}
}

// TestTablesNameExistingCode checks that each row names its code and its tests, and that they exist.
func TestTablesNameExistingCode(t *testing.T) {
	for _, table := range []codeTable{
		{page: workarounds, root: "raftfsm/", cells: 5, code: 2, rows: 30},
		{page: uniqueness, cells: 3, code: 1, rows: 25},
	} {
		table.check(t)
	}
}

// codeTable describes the tables of a page. The last cell of a row names its tests.
type codeTable struct {
	page, root  string // The paths in the page are relative to root.
	cells, code int    // Number of cells in a row, and the index of the cell that names code.
	rows        int    // Minimum number of rows.
}

func (c codeTable) check(t *testing.T) {
	sources := map[string]string{}
	goFiles(t, func(file string, source []byte) {
		if strings.HasPrefix(file, c.root) {
			sources[file] = string(source)
		}
	})

	page := read(t, c.page)
	rows := 0
	lines := strings.Split(page, "\n")
	for i, line := range lines[:len(lines)-1] {
		if !strings.HasPrefix(line, "| ") || strings.HasPrefix(lines[i+1], "|---") {
			continue
		}

		rows++
		cells := strings.Split(strings.Trim(line, "| "), "|")
		if len(cells) != c.cells {
			t.Errorf("this row of %s does not have %d cells: %s", c.page, c.cells, line)
			continue
		}

		for place := range strings.SplitSeq(strings.TrimSpace(cells[c.code]), ", ") {
			file, name, _ := strings.Cut(strings.Trim(place, "`"), ":")
			if sources[c.root+file] == "" || !declared(sources, c.root+file, name) {
				t.Errorf("%s names the code %q, which does not exist", c.page, place)
			}
		}

		for _, issue := range cells[c.code+1 : c.cells-1] {
			issue = strings.TrimSpace(issue)
			if issue != "" && !strings.Contains(page, "\n"+issue+": https://") {
				t.Errorf("%s has no link for issue %s", c.page, issue)
			}
		}

		for test := range strings.SplitSeq(strings.TrimSpace(cells[c.cells-1]), ", ") {
			if test != "None" && !testExists(sources, strings.Trim(test, "`")) {
				t.Errorf("%s names the test %q, which does not exist", c.page, test)
			}
		}
	}

	if rows < c.rows {
		t.Errorf("found only %d rows in %s", rows, c.page)
	}
}

// testExists reports whether a name such as engine.TestMoves is that of a test.
func testExists(sources map[string]string, qualified string) bool {
	pkg, name, _ := strings.Cut(qualified, ".")
	return codeTest.MatchString(name) && declared(sources, pkg+"/*_test.go", name)
}
