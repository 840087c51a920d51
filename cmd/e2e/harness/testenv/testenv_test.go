package testenv

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// With one of these arguments, the test program prints an environment instead of running tests.
const (
	printOwn  = "print-own"
	printTool = "print-tool"
)

func TestMain(m *testing.M) {
	switch os.Args[len(os.Args)-1] {
	case printOwn:
		fmt.Print(strings.Join(os.Environ(), "\n"))
	case printTool:
		fmt.Print(strings.Join(Tool("go").Environ(), "\n"))
	default:
		m.Run()
	}
}

// started runs the test program in an environment, and returns the environment that it prints.
func started(t *testing.T, what string, env ...[]string) []string {
	t.Helper()

	cmd := exec.Command(os.Args[0], what)
	cmd.Env = slices.Concat(env...)
	out, err := cmd.Output()
	must.OK(t, err)

	return strings.Split(string(out), "\n")
}

func wantAll(t *testing.T, env, want []string) {
	t.Helper()
	for _, entry := range want {
		if !slices.Contains(env, entry) {
			t.Errorf("%s is missing from %q", entry, env)
		}
	}
}

var (
	switches = []string{
		"PATH=/bin", "SEQD_SEED=7", "SEQD_REQUIRE_ROOT=1", "SEQD_PG_DSN=postgres://127.0.0.1/x", "FAULTS=pause",
	}
	harmful = []string{
		"PGSSLMODE=require",
		"DATABASE_URL=postgres://127.0.0.1/shop",
		"REPORTS=host=127.0.0.1 dbname=shop",
		"DB_HOST=127.0.0.1",
		"SEQD_LISTEN=127.0.0.1:1",
		"SEQD_BENCH_TIME=1s",
		"http_proxy=http://127.0.0.1:1",
		"PSQLRC=/etc/psqlrc",
	}
)

func TestCallerIsIgnored(t *testing.T) {
	for _, home := range []string{t.TempDir(), os.DevNull, ""} {
		unwanted := append([]string{"HOME=" + home}, harmful...)
		env := started(t, printOwn, switches, unwanted)
		wantAll(t, env, switches)

		for _, entry := range unwanted {
			if slices.Contains(env, entry) {
				t.Errorf("the tests see %s", entry)
			}
		}

		// Without HOME, libpq would look the directory up.
		if !slices.ContainsFunc(env, func(entry string) bool { return strings.HasPrefix(entry, "HOME=/") }) {
			t.Errorf("HOME is missing from %q", env)
		}
	}
}

func TestChildKeepsItsVariables(t *testing.T) {
	wantAll(t, started(t, printOwn, os.Environ(), harmful), harmful)
}

func TestToolsAndCacheAreTheCallers(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	env := append([]string{"HOME=" + os.Getenv("HOME")}, harmful...)
	wantAll(t, started(t, printTool, env), env)

	cache, err := os.UserCacheDir()
	must.OK(t, err)
	wantAll(t, started(t, printOwn, env), []string{CacheVariable + "=" + filepath.Join(cache, "seqd-tests")})
}
