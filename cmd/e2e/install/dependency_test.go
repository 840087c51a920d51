package install

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/testenv"
	"seqd/cmd/e2e/harness/testskip"
)

// nextvalCommand stands for a project's tests. It prints 1000.
const nextvalCommand = "psql -XAtq -f nextval.sql"

// project is a user's directory outside the repository, with one of seqd's packages in its subdirectory vendor.
type project struct {
	t   *testing.T
	dir string
	env []string
}

// newProject returns a project whose pip and npm know only a registry that fails the test at any request.
func newProject(t *testing.T, kind string) *project {
	testskip.Slow(t, testskip.NeedsProgram)
	path := filepath.Dir(clientenv.Python(t)) + ":" + filepath.Dir(pgserver.Program(t, "psql")) + ":/usr/bin:/bin"

	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("the registry received %s %s", r.Method, r.URL)
		http.NotFound(w, r)
	}))
	t.Cleanup(registry.Close)

	p := &project{t: t, dir: filepath.Join(t.TempDir(), "my project"), env: []string{
		"PATH=" + path,
		"HOME=" + t.TempDir(),
		"PIP_CONFIG_FILE=" + os.DevNull,
		"PIP_INDEX_URL=" + registry.URL,
		"PIP_DISABLE_PIP_VERSION_CHECK=1",
		"npm_config_registry=" + registry.URL,
		"npm_config_update_notifier=false",
	}}

	packFor(t, runtime.GOOS, kind, filepath.Join(p.dir, "vendor"))
	p.write("nextval.sql", "CREATE SEQUENCE orders START 1000; SELECT nextval('orders');")
	return p
}

func (p *project) write(name, text string) {
	must.OK(p.t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o644))
}

// run runs the lines of a shell script, and returns the last line of its standard output.
func (p *project) run(lines ...string) string {
	p.t.Helper()

	ctx, cancel := context.WithTimeout(p.t.Context(), 5*time.Minute)
	defer cancel()

	cmd := exec.CommandContext(ctx, "sh", "-ec", strings.Join(lines, "\n"))
	cmd.Dir = p.dir
	cmd.Env = p.env
	cmd.Stderr = p.t.Output()

	out, err := cmd.Output()
	if err != nil {
		p.t.Fatalf("%q: %v\n%s", lines, err, out)
	}

	text := strings.TrimSpace(string(out))
	return text[strings.LastIndex(text, "\n")+1:]
}

// getsValue checks that a script ends with the output of nextvalCommand.
func (p *project) getsValue(lines ...string) {
	p.t.Helper()
	if got := p.run(lines...); got != "1000" {
		p.t.Errorf("%q: got %q, want 1000", lines, got)
	}
}

// hasLicenses checks the license files in the directory that a shell pattern matches.
func (p *project) hasLicenses(dir string) {
	p.t.Helper()
	p.run("cd "+dir, "grep 'Apache License' LICENSE", "grep hashicorp/raft THIRD-PARTY-LICENSES")
}

// shownSteps returns the file and the commands of the manual's nth procedure, with nextvalCommand as the tests.
func shownSteps(t *testing.T, n int) (file, commands string) {
	file = manual.Code(t, "docs/install.md", "Adding seqd to a project")[n]
	block := section(t, "docs/install.md", "Adding seqd to a project")[n]

	tests := strings.NewReplacer("pytest", nextvalCommand, "node --test", nextvalCommand)
	return tests.Replace(file), tests.Replace(strings.Join(block.Commands, "\n"))
}

func TestWheel(t *testing.T) {
	t.Parallel()

	p := newProject(t, "wheel")
	requirements, commands := shownSteps(t, 0)
	p.write("requirements-test.txt", requirements)

	p.getsValue("python -m venv venv", ". venv/bin/activate", commands)
	p.hasLicenses("venv/lib/*/site-packages/seqd-*.dist-info/licenses")
	p.run("test -x venv/bin/seqd", "venv/bin/pip check")
}

func TestNPMPackage(t *testing.T) {
	t.Parallel()

	p := newProject(t, "npm")
	manifest, commands := shownSteps(t, 1)
	p.write("package.json", manifest)

	p.getsValue(commands)
	p.hasLicenses("node_modules/seqd")

	const fields = "[p.private, p.os, p.scripts, p.dependencies, p.main]"
	got := p.run(`node -p 'const p = require("seqd/package.json"); JSON.stringify(` + fields + `)'`)
	if want := `[true,["!win32"],null,null,null]`; got != want {
		t.Errorf("%s: got %s, want %s", fields, got, want)
	}

	p.getsValue("rm -r node_modules ~/.npm", "npm ci --offline --no-audit --ignore-scripts", "npm test")

	// npm itself loses some signals, so these tests do not go through npm test.
	passesTestsOfRun(t, filepath.Join(p.dir, "node_modules/.bin/seqd"))
}

// passesTestsOfRun runs the tests of exit statuses, signals and the terminal with a launcher in place of seqd.
func passesTestsOfRun(t *testing.T, launcher string) {
	tests := []string{"TestStatusAndOutput", "TestPsqlIsTheDefault"}
	if runtime.GOOS == "linux" {
		tests = append(tests, "TestCommandGetsEachSignalOnce", "TestNothingOutlivesAKill",
			"TestIgnoredHangupStaysIgnored", "TestInterruptedCommandInterruptsTheCaller")
	}

	cmd := testenv.Tool("go", "test", "-count=1", "-vet=off", "-v", "-run", strings.Join(tests, "|"), "../testserver")
	cmd.Env = append(cmd.Env, "SEQD_BIN="+launcher)

	out, err := cmd.CombinedOutput()
	for _, name := range tests {
		if err != nil || !strings.Contains(string(out), fmt.Sprintf("--- PASS: %s (", name)) {
			t.Fatalf("%s did not pass with the launcher: %v\n%s", name, err, out)
		}
	}
}
