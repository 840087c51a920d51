package repocheck

import (
	"regexp"
	"strings"
	"testing"
)

// workarounds is the page that lists what seqd does about the behavior of the Raft libraries.
const workarounds = "raftfsm/README.md"

// TestWorkaroundsDescribePinnedVersions keeps a Raft library from changing without a review of every workaround.
func TestWorkaroundsDescribePinnedVersions(t *testing.T) {
	page, goMod := read(t, workarounds), read(t, "go.mod")
	for _, library := range []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb/v2", "go.etcd.io/bbolt"} {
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
	directive := regexp.MustCompile(`(?m)^\s*(?:require |replace )?\s*"?` + regexp.QuoteMeta(module) + `"?\s+(.*?)\s*(?://.*)?$`)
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

// TestWorkaroundsExist checks that each row names its code and its tests, and that they exist.
func TestWorkaroundsExist(t *testing.T) {
	sources := map[string]string{}
	goFiles(t, func(file string, source []byte) {
		if strings.HasPrefix(file, "raftfsm/") {
			sources[file] = string(source)
		}
	})
	page, rows := read(t, workarounds), 0
	for line := range strings.Lines(page) {
		if !strings.HasPrefix(line, "| ") || strings.HasPrefix(line, "| The library |") {
			continue
		}
		rows++
		cells := strings.Split(strings.Trim(line, "| \n"), "|")
		if len(cells) != 5 {
			t.Errorf("this row does not have five cells: %s", line)
			continue
		}
		code, issue, tests := strings.TrimSpace(cells[2]), strings.TrimSpace(cells[3]), strings.TrimSpace(cells[4])
		for place := range strings.SplitSeq(code, ", ") {
			if file, name, _ := strings.Cut(strings.Trim(place, "`"), ":"); sources["raftfsm/"+file] == "" || !declared(sources, "raftfsm/"+file, name) {
				t.Errorf("%s names the code %q, which does not exist", workarounds, place)
			}
		}
		if issue != "" && !strings.Contains(page, "\n"+issue+": https://") {
			t.Errorf("%s has no link for issue %s", workarounds, issue)
		}
		for test := range strings.SplitSeq(tests, ", ") {
			pkg, name, _ := strings.Cut(strings.Trim(test, "`"), ".")
			if test != "None" && (!codeTest.MatchString(name) || !declared(sources, pkg+"/*_test.go", name)) {
				t.Errorf("%s names the test %q, which does not exist", workarounds, test)
			}
		}
	}
	if rows < 30 {
		t.Errorf("found only %d rows in %s", rows, workarounds)
	}
}
