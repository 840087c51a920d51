package examples

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testenv"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/proc"
)

// root is the root directory of the repository.
const root = "../../.."

// pageEnv names the page that a child process of TestExamples runs.
const pageEnv = "SEQD_EXAMPLES_PAGE"

func TestMain(m *testing.M) { seqdserver.Main(m) }

// TestExamples checks that every code block of the manual is accounted for, lists the exceptions, and runs the rest.
func TestExamples(t *testing.T) {
	if file := os.Getenv(pageEnv); file != "" {
		follow(t, file)
		return
	}

	files, err := fs.Glob(os.DirFS(root), "docs/*.md")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no pages: %v", err)
	}

	files = append(files, "README.md")
	must.OK(t, fs.WalkDir(os.DirFS("testdata"), ".", func(notes string, _ fs.DirEntry, err error) error {
		if name, ok := strings.CutSuffix(notes, ".txt"); ok && !slices.Contains(files, name+".md") {
			t.Errorf("testdata/%s has no page", notes)
		}
		return err
	}))

	for _, file := range files {
		t.Run(strings.TrimSuffix(path.Base(strings.Replace(file, "docs/README", "index", 1)),
			".md"), func(t *testing.T) {
			t.Parallel()
			p := load(t, file)
			account(t, file, p)
			if slices.ContainsFunc(p.blocks, (*block).runs) {
				followInNamespaces(t, file)
			}
		})
	}
}

func load(t *testing.T, file string) *page {
	markdown, err := os.ReadFile(filepath.Join(root, file))
	must.OK(t, err)

	notes, err := os.ReadFile(filepath.Join("testdata", strings.TrimSuffix(file, ".md")+".txt"))
	if !errors.Is(err, fs.ErrNotExist) {
		must.OK(t, err)
	}

	p, err := parsePage(string(markdown), string(notes))
	if err != nil {
		t.Fatalf("%s (see doc.go):\n%v", file, err)
	}

	return p
}

// account checks the blocks that other tests run, and lists those that no test runs.
func account(t *testing.T, file string, p *page) {
	if p.testedBy != "" {
		must.OK(t, checkClaim(p.testedBy, file, ""))
	}

	for _, b := range p.blocks {
		if test := b.notes["tested-by"]; test != "" {
			if err := checkClaim(test, file, b.heading); err != nil {
				t.Errorf("%s:%d: %v", file, b.line, err)
			}
		}
		if reason := b.notes["cannot-run"]; reason != "" {
			t.Logf("not run: %s:%d: %s", file, b.line, reason)
		}
	}
}

// isolate runs a command with only a loopback interface, and without the sockets in /run. Of the root file system, only
// the first two arguments stay writable. The shell remains as process 1, so that it reaps orphans.
const isolate = `set -e
ip link set lo up
for dir in "$1" "$2"; do mount --bind "$dir" "$dir"; done
mount -n -t tmpfs tmpfs /run
mount -n -o remount,bind,ro /
shift 2
"$@"`

// followInNamespaces runs a page in a child process. When the child exits, the kernel kills all that it has started.
func followInNamespaces(t *testing.T, file string) {
	pgserver.Require(t)
	dir, err := os.MkdirTemp("", "seqd-examples-") // Unlike t.TempDir, it can be opened to PostgreSQL's user.
	must.OK(t, err)
	defer os.RemoveAll(dir)

	self, err := os.Executable()
	must.OK(t, errors.Join(err, os.Chmod(dir, 0o755)))
	cache := cmp.Or(testenv.CacheDir(), dir) // It holds the result of initdb.

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	isolated := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, "unshare", append([]string{
			"--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
			"sh", "-c", isolate, "sh", dir, cache,
		}, args...)...)
		proc.DiesWithParent(cmd, syscall.SIGKILL)
		return cmd
	}

	if out, err := isolated("true").CombinedOutput(); err != nil {
		testskip.Missing(t, testskip.Root,
			fmt.Errorf("cannot create namespaces, which needs root, unshare and ip: %w: %s", err, out))
	}

	cmd := isolated(self, "-test.run=^TestExamples$", "-test.v")
	cmd.Env = append(os.Environ(), pageEnv+"="+file, "TMPDIR="+dir, seqdserver.BinEnv+"="+seqdserver.BinaryForTest(t))

	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Errorf("%s: %v\n%s", file, err, out)
	} else if strings.Contains(flag.Lookup("test.run").Value.String(), "/") { // A page was selected.
		t.Logf("%s", out)
	}
}

// follow runs the blocks of a page.
func follow(t *testing.T, file string) {
	p := load(t, file)
	r := newReader(t)
	r.keysExtension = strings.Contains(seqdserver.Sources(t, filepath.Join(root, file)), "seqd_keys")
	r.where = file
	r.steps(p.before)

	for _, b := range p.blocks {
		r.where = fmt.Sprintf("%s:%d", file, b.line)
		r.steps(b.before)
		if b.runs() {
			r.run(b)
		}
		r.steps(b.after)
	}

	r.steps(p.after)
	r.awaitServers()
}

const samplePage = "## One\n\n    seqd help \\\n      serve\n\n1. A list\n   item.\n\n       seqd version\n\n   ```go\n   f()\n   ```\n\n" +
	"## Two\n\n<!-- made by make: begin -->\n```yaml\na: b\n```\n<!-- made by make: end -->\n"

func TestNotesMustFitThePage(t *testing.T) {
	var texts []string
	for _, b := range blocks(samplePage) {
		texts = append(texts, b.text)
	}

	if want := []string{"seqd help \\\n  serve\n", "seqd version\n", "f()\n", "a: b\n"}; !slices.Equal(texts, want) {
		t.Errorf("blocks: %q, want %q", texts, want)
	}

	const good = "@ f()\ncannot-run: a reason\n"
	for notes, want := range map[string]string{
		good:                               "<nil>",
		"":                                 "no test runs this go block",
		"@ f()\ncannot-run:\n":             "has no value",
		good + "skip: yes\n":               "unknown kind",
		good + "replace: seqd => x\n":      "replaces nothing",
		good + "@ g()\ncannot-run: gone\n": "selects no block",
		good + "@ ## Three\n":              "selects no block",
		good + "@ seqd\n":                  "selects several blocks",
		good + "@ seqd #2\nreplace: seqd => sudo seqd\n": "does not run sudo",
	} {
		if _, err := parsePage(samplePage, notes); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("notes %q: %v, want %s", notes, err, want)
		}
	}
}

func TestFalseClaimsAreRejected(t *testing.T) {
	for _, claim := range [][3]string{
		{"TestNothing", "README.md", ""},
		{"TestExamples", "other.md", ""},
		{"TestExamples", "README.md", "Other"},
	} {
		if checkClaim(claim[0], claim[1], claim[2]) == nil {
			t.Errorf("the claim %q was accepted", claim)
		}
	}
	must.OK(t, checkClaim("TestExamples", "README.md", ""))
}
