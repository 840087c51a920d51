package outage

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testenv"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/proc"
)

const (
	applicationsPage = "docs/applications.md"
	jdbc             = "/usr/share/java/postgresql.jar"
)

// interval returns the time between two calls of a program. It is longer if nothing is measured, to save CPU time.
func interval() time.Duration {
	if measure {
		return 50 * time.Millisecond
	}
	return 200 * time.Millisecond
}

// route is a way for programs to reach the cluster.
type route struct {
	name  string
	hosts []string
	port  int
}

// hostList matches a list of the manual's three hosts, in the syntax of any language.
var hostList = regexp.MustCompile(`ids1.*ids3`)

// adapt replaces the manual's addresses in a program with those of the route.
func (r route) adapt(code string) string {
	code = strings.ReplaceAll(code, "5433", strconv.Itoa(r.port))
	if len(r.hosts) == 1 {
		return hostList.ReplaceAllString(code, r.hosts[0])
	}
	return strings.NewReplacer("ids1", r.hosts[0], "ids2", r.hosts[1], "ids3", r.hosts[2]).Replace(code)
}

// smallCaches is the size of a block with which a program fetches each ID when it is needed.
const smallCaches = 1

// source returns a program from the directory examples.
func source(t *testing.T, file string) string {
	return manual.WithBlocks(t, seqdserver.Sources(t, manual.Example(t, file)), smallCaches)
}

// replace is like strings.ReplaceAll, but fails the test if the manual no longer contains the text.
func replace(t *testing.T, s, old, with string) string {
	t.Helper()
	if !strings.Contains(s, old) {
		t.Fatalf("%q is missing from:\n%s", old, s)
	}
	return strings.ReplaceAll(s, old, with)
}

func driver(t *testing.T, name string) string { return seqdserver.Sources(t, "testdata/"+name) }

// program is a client program of the manual, with its driver. The driver prints "id CALLER ID" for each ID.
type program struct {
	callers []string // A name, optionally followed by a slash and the number of a thread.
	command func(route) *exec.Cmd
	pooled  bool // The program also runs through PgBouncer.
}

// preparePrograms returns all programs that run as processes.
func preparePrograms(t *testing.T) []program {
	python := clientenv.Python(t)
	node, _ := clientenv.Node(t)
	if _, err := os.Stat(jdbc); err != nil {
		testskip.Missing(t, testskip.Clients, err)
	}

	for _, name := range []string{"javac", "ruby", "haproxy", "pgbouncer", "prometheus", "strace"} {
		if _, err := exec.LookPath(name); err != nil {
			testskip.Missing(t, testskip.Clients, err)
		}
	}

	script := func(caller, interpreter, option, code string) program {
		return program{
			callers: []string{caller},
			command: func(r route) *exec.Cmd { return exec.Command(interpreter, option, r.adapt(code)) },
		}
	}

	// With such small blocks, these programs would bypass their cache. Only that for psycopg2 does so here.
	const bypass = "BLOCK_SIZE == 1"
	ids := source(t, "ids.py") + driver(t, "pace.py")
	ruby := source(t, "seqd.rb") + driver(t, "pace.rb")

	return []program{
		goProgram(t),
		javaProgram(t),
		script("psycopg", python, "-c", replace(t, ids, bypass, "False")),
		script("psycopg2", python, "-c", replace(t, ids, "import psycopg\n", "import psycopg2 as psycopg\n")),
		script("ruby-pg", "ruby", "-e", replace(t, ruby, bypass, "false")),
		script("node-postgres", node, "-e", source(t, "orders.js")+driver(t, "pace.js")),
	}
}

// compile writes the files to a directory and runs a compiler on them. The result is cached, so the files must not
// contain addresses. toolchain identifies the other inputs.
func compile(
	t *testing.T, toolchain string, files map[string]string, compiler func(dir string, paths []string) *exec.Cmd,
) string {
	dir, err := seqdserver.Cached("outage-program", toolchain+fmt.Sprint(files), func(dir string) error {
		var paths []string
		for name, text := range files {
			paths = append(paths, filepath.Join(dir, name))
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
				return err
			}
		}

		if out, err := compiler(dir, paths).CombinedOutput(); err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}

		return nil
	})

	must.OK(t, err)
	return dir
}

func goProgram(t *testing.T) program {
	const address = "host=ids1,ids2,ids3 port=5433"
	pool := replace(t, source(t, "pool.go"), "const seqdURL = \""+address, `var seqdURL = os.Args[1] + "`)
	files := map[string]string{
		"pool.go":  replace(t, pool, "import (", "import (\n\"os\""),
		"cache.go": source(t, "cache.go"),
		"pace.go":  driver(t, "pace.go"),
	}

	toolchain := runtime.Version() + seqdserver.Sources(t, manual.Path(t, "go.mod"))
	dir := compile(t, toolchain, files, func(dir string, paths []string) *exec.Cmd {
		return testenv.Tool("go",
			append([]string{"build", "-ldflags=-s -w", "-o", filepath.Join(dir, "program")}, paths...)...)
	})

	return program{
		callers: []string{"pgxpool/0", "pgxpool/1", "pgxpool/2", "pgxpool/3", "pgx"},
		pooled:  true,
		command: func(r route) *exec.Cmd { return exec.Command(filepath.Join(dir, "program"), r.adapt(address)) },
	}
}

func javaProgram(t *testing.T) program {
	const address = "ids1:5433,ids2:5433,ids3:5433"
	files := map[string]string{
		"Orders.java": replace(t, source(t, "Orders.java"), `"`+address+`"`, `System.getProperty("hosts")`),
		"Pace.java":   driver(t, "Pace.java"),
	}

	javac, err := exec.LookPath("javac")
	must.OK(t, err)
	javac, err = filepath.EvalSymlinks(javac) // The path names the version of the JDK.
	must.OK(t, err)

	dir := compile(t, javac, files, func(dir string, paths []string) *exec.Cmd {
		return exec.Command(javac, append([]string{
			"-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-XDstringConcat=inline", "-d", dir,
		}, paths...)...)
	})

	return program{
		callers: []string{"JDBC"},
		command: func(r route) *exec.Cmd {
			return exec.Command("java", "-Xint", "-XX:+UseSerialGC", "-XX:-UsePerfData",
				"-Dhosts="+r.adapt(address), "-cp", jdbc+":"+dir, "Pace")
		},
	}
}

// startProcess starts a process that is killed when the test ends. If the test fails, it shows the last lines of the
// output that onLine did not consume.
func startProcess(t *testing.T, name string, cmd *exec.Cmd, onLine func(string) (consumed bool)) *proc.Process {
	var rest []string
	p, err := proc.Start(cmd, syscall.SIGKILL, func(line string) {
		if onLine == nil || !onLine(line) {
			rest = append(rest, time.Now().Format("15:04:05.000 ")+line)
		}
	})

	must.OK(t, err)
	t.Cleanup(func() {
		_ = p.Stop(syscall.SIGKILL, seqdserver.StopTimeout) // Stop returns after the last call of onLine.
		if t.Failed() && len(rest) > 0 {
			t.Logf("output of %s:\n%s", name, strings.Join(rest[max(0, len(rest)-20):], "\n"))
		}
	})

	return p
}

// start runs the program until the test ends.
func (p program) start(t *testing.T, r route, ids *ledger) {
	for _, name := range p.callers {
		ids.expect(caller{r.name, name})
	}

	_, modules := clientenv.Node(t)
	cmd := p.command(r)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "LC_ALL=C.UTF-8", "NODE_PATH=" + modules,
		fmt.Sprint("INTERVAL_MS=", interval().Milliseconds())}

	startProcess(t, p.callers[0]+", "+r.name, cmd, func(line string) bool {
		var name string
		var id int64
		if _, err := fmt.Sscanf(line, "id %s %d", &name, &id); err != nil {
			return false
		}
		ids.add(caller{r.name, name}, id)
		return true
	})
}

var thePostgres = pgserver.Shared(pgserver.Options{})

// startColumnDefault calls the function that docs/postgresql-tools.md uses as a column default, until the test ends.
func startColumnDefault(t *testing.T, r route, ids *ledger) {
	conn := sqltest.Connect(t, thePostgres(t).DSN("postgres"))
	database := "shop_" + strings.ToLower(r.name)
	conn.Exec("DROP DATABASE IF EXISTS " + database + " WITH (FORCE)")
	conn.Exec("CREATE DATABASE " + database)

	conn = sqltest.Connect(t, thePostgres(t).DSN(database))
	conn.Exec(r.adapt(seqdserver.Sources(t, manual.Path(t, "examples/sql/column_default.sql"))))

	who := caller{r.name, "dblink"}
	ids.expect(who)
	var running sync.WaitGroup
	t.Cleanup(running.Wait) // The test's context ends first.

	running.Go(func() {
		for ctx := t.Context(); ctx.Err() == nil; time.Sleep(interval()) {
			var id int64
			if err := conn.QueryRow(ctx, "SELECT ids.next('orders')").Scan(&id); err == nil {
				ids.add(who, id)
			}
		}
	})
}
