package compat

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// project is a directory with copies of some examples.
type project struct {
	t   *testing.T
	dir string
}

// newProject copies files, which it maps to their contents.
func newProject(t *testing.T, files map[string]string) project {
	p := project{t, t.TempDir()}
	for name, text := range files {
		must.OK(t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o644))
	}
	return p
}

// run runs a command that must succeed, and returns the words of its output.
func (p project) run(line ...string) string {
	p.t.Helper()

	ctx, cancel := context.WithTimeout(p.t.Context(), patience)
	defer cancel()

	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Dir = p.dir
	cmd.Env = environment(p.dir, "PYTHONPATH="+p.dir, "PYTHONDONTWRITEBYTECODE=1", "RUBYLIB="+p.dir,
		"DATABASE_URL=postgres://127.0.0.1:1/shop")
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Fatalf("%q: %v\n%s", line, err, out)
	}

	return strings.Join(strings.Fields(string(out)), " ")
}

// withHosts returns an example whose constant names an address instead of the manual's three hosts.
func withHosts(t *testing.T, file, address string) string {
	text := seqdserver.Sources(t, manual.Example(t, file))
	return strings.NewReplacer("ids1", address, "ids2", address, "ids3", address).Replace(text)
}

// deadNode returns an address that closes every connection, and the number of those connections.
func deadNode(t *testing.T) (string, *atomic.Int64) {
	l, err := net.Listen("tcp", ports.AddrForTest(t))
	must.OK(t, err)
	t.Cleanup(func() { _ = l.Close() })

	visits := new(atomic.Int64)
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			visits.Add(1)
			_ = c.Close()
		}
	}()

	return l.Addr().String(), visits
}

// TestSettings checks the addresses and the size of a block in the programs for Python and Ruby.
func TestSettings(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)

	for file, interpreter := range map[string]func(*testing.T) string{
		"ids.py": func(t *testing.T) string { return clientenv.Python(t) },
		"seqd.rb": func(t *testing.T) string {
			(&application{version: debian("ruby-pg")}).require(t)
			return "ruby"
		},
	} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()

			line := []string{interpreter(t), harness(t, "settings"+filepath.Ext(file))}
			s := seqdserver.ForTest(t, seqdserver.Options{Args: []string{"--cluster-listen=off", "--database=ids"}})
			conn := sqltest.Connect(t, "postgres://postgres@"+s.Addr()+"/ids")
			conn.Exec("CREATE ROLE app SUPERUSER LOGIN")

			// expect takes IDs from new sequences, in a new process for each list of names.
			expect := func(code, variable, want string, processes ...[]string) {
				t.Helper()
				conn.Exec("DROP SEQUENCE IF EXISTS a, b, c; CREATE SEQUENCE a; CREATE SEQUENCE b; CREATE SEQUENCE c")

				p := newProject(t, map[string]string{file: code})
				var got []string
				for _, names := range processes {
					got = append(got, p.run(append(append(line, variable), names...)...))
				}

				if strings.Join(got, " ") != want {
					t.Errorf("IDS_HOSTS=%s: got %q, want %q", variable, got, want)
				}
			}

			a := []string{"a"}
			working := withHosts(t, file, s.Addr())
			expect(working, "", "1 1001", a, a)
			expect(manual.WithBlocks(t, working, 10), " ", "1 11", a, a)
			expect(manual.WithBlocks(t, working, 1), "", "1 2 3", []string{"a", "a"}, a)

			production, unwanted := deadNode(t)
			dead, visits := deadNode(t)
			overridden := withHosts(t, file, production)
			host, port := s.HostPort()
			expect(overridden, fmt.Sprintf("%s, [%s]:%s", dead, host, port), "1", a)

			once := visits.Swap(0)
			expect(overridden, dead+","+s.Addr(), "1 1 1", []string{"a", "b", "c"})
			if once == 0 || visits.Load() != once || unwanted.Load() > 0 {
				t.Errorf("the dead node had %d connections for one sequence, and %d for three; the constant's had %d",
					once, visits.Load(), unwanted.Load())
			}
		})
	}
}

// TestTestsOfAnApplication runs the commands of examples/README.md, with a test that needs an ID.
func TestTestsOfAnApplication(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)
	t.Parallel()

	production, unwanted := deadNode(t)
	blocks := manual.Code(t, "examples/README.md", "Testing an application")
	p := newProject(t, map[string]string{
		"ids.py":        withHosts(t, "ids.py", production),
		"sequences.sql": blocks[0],
		"test_ids.py":   "import ids\n\ndef test_id():\n    assert ids.nextval('orders') == 1000000\n",
	})

	must.OK(t, os.Symlink(seqdserver.BinaryForTest(t), filepath.Join(p.dir, "seqd")))
	path := fmt.Sprintf("PATH=$PWD:%s:$PATH\n", filepath.Dir(clientenv.Python(t)))
	for _, commands := range blocks[1:] {
		commands = strings.ReplaceAll(commands, "127.0.0.1:5544", ports.AddrForTest(t))
		if out := p.run("sh", "-c", path+commands); !strings.Contains(out, "1 passed") {
			t.Errorf("%s\nprinted: %s", commands, out)
		}
	}

	if len(blocks) != 3 || unwanted.Load() > 0 {
		t.Errorf("%d blocks made %d connections to the hosts of the constant", len(blocks), unwanted.Load())
	}
}

func TestColumnNeedsNoPrivateClass(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)
	t.Parallel()

	files := map[string]string{}
	for _, name := range []string{"ids.py", "ids_sqlalchemy.py"} {
		files[name] = withHosts(t, name, "127.0.0.1:1")
	}

	if got := newProject(t, files).run(clientenv.Python(t), harness(t, "other_sqlalchemy.py")); got != "7" {
		t.Errorf("got %q, want the ID 7", got)
	}
}
