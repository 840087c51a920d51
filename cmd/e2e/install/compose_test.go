package install

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/netlab"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

const containersPage = "docs/containers.md"

// restoreCommands returns the blocks for one container, for Compose, for the printed statement, and for an archive.
func restoreCommands(t *testing.T) []manual.Block {
	return manual.Blocks(manual.Section(t, containersPage, "Restoring"))
}

// dockerShell is the shell of an operator who runs commands in containers. It stands in for docker.
type dockerShell struct {
	t   *testing.T
	dir string
}

// openShop starts a PostgreSQL that the containers can reach, for a cluster at a URL. The shell has its ids.yaml.
func openShop(t *testing.T, lab *netlab.Lab, url, port string) (*shop, dockerShell) {
	l, err := net.Listen("tcp", lab.ClientAddr()+":0")
	must.OK(t, err)

	app := newShop(t, l, func(sql string) string { return sqltest.Run(t, url, sql).Text() })
	sh := dockerShell{t, t.TempDir()}
	sh.write("ids.yaml", app.file(manual.Section(t, containersPage, "Restoring"), port))
	return app, sh
}

func (sh dockerShell) write(name, content string) {
	must.OK(sh.t, os.WriteFile(filepath.Join(sh.dir, name), []byte(content), 0o600))
}

var dockerExec = regexp.MustCompile(`^docker (exec -i seqd|compose exec -T seqd1) `)

// expect runs a line that has a command for a container, checks its exit status, and returns its output.
func (sh dockerShell) expect(c *container, status int, line string) string {
	sh.t.Helper()

	inside := c.command(imageUser)
	script := dockerExec.ReplaceAllLiteralString(line, `"$@" `)
	cmd := exec.Command("sh", append([]string{"-c", script, "sh", inside.Path}, inside.Args[1:]...)...)
	cmd.Dir = sh.dir
	cmd.Env = inside.Env

	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status {
		sh.t.Fatalf("%s: got %v, want exit status %d\n%s", line, err, status, out)
	}

	return string(out)
}

// testCompose runs the services of the Compose file, with the addresses of namespaces in place of their names.
func testCompose(t *testing.T, i *image, lab *netlab.Lab) {
	text, err := os.ReadFile(filepath.Join(repository(t), "examples/compose/compose.yaml"))
	must.OK(t, err)

	var file struct {
		Services map[string]struct {
			Command, Volumes []string
			Environment      map[string]string
		}
	}

	addresses := strings.NewReplacer("seqd1", lab.Addr(0), "seqd2", lab.Addr(1), "seqd3", lab.Addr(2))
	must.OK(t, yaml.Unmarshal([]byte(addresses.Replace(string(text))), &file))
	volumes := map[string]string{}

	start := func(name string, network []string, env ...string) *container {
		service := file.Services[name]
		var mounts []mount
		for _, v := range service.Volumes {
			f := strings.Split(v, ":")
			if volumes[f[0]] == "" {
				volumes[f[0]] = i.volume(t, f[1]).from
			}
			mounts = append(mounts, mount{volumes[f[0]], f[1]})
		}

		for name, value := range service.Environment {
			env = append(env, name+"="+os.Expand(value, func(string) string { return "secret" }))
		}

		return i.create(t, network, env, mounts...).start(service.Command...)
	}

	if p := start("certificates", ownNetwork).process; p.Wait(seqdserver.StopTimeout) != nil || p.ExitCode() != 0 {
		t.Fatal(p.Tail())
	}

	var nodes []*container
	for n := range 3 {
		nodes = append(nodes, start(lab.Addr(n), lab.Prefix(n)))
	}

	for _, c := range nodes {
		c.awaitEmpty("/var/lib/seqd")
	}

	nodes[0].expect(0, "created cluster", "seqd", "init")
	for _, c := range nodes {
		c.awaitLog("ready:", 1).await(c.healthy)
	}

	url := fmt.Sprintf("postgresql://postgres:secret@%s:5433,%s:5433,%s:5433/ids",
		lab.Addr(0), lab.Addr(1), lab.Addr(2))
	expectQuery(t, url, "create sequence orders; select nextval('orders')", "value 1")

	app, sh := openShop(t, lab, url, "5433")
	sh.expect(nodes[0], 0, "docker compose exec -T seqd1 seqd backup - >seqd.backup")
	nodes[0].awaitStatus(" voter", 2)

	must.OK(t, end(nodes[0].process, syscall.SIGKILL))
	expectQuery(t, url, "select nextval('orders') > 1", "value t")
	nodes[0].start()

	// replace kills all containers, and then starts new ones.
	replace := func(loseVolumes bool, env ...string) {
		for n, c := range nodes {
			must.OK(t, end(c.process, syscall.SIGKILL))
			if loseVolumes {
				delete(volumes, fmt.Sprint("data", n+1))
			}
		}

		for n := range nodes {
			nodes[n] = start(lab.Addr(n), lab.Prefix(n), env...)
		}
	}

	use := func() {
		for _, c := range nodes {
			c.await(c.healthy)
		}
		app.use()
	}

	t.Log("Restore a file, with a sequence that needs a statement")
	use()
	app.finishJobs()
	replace(true)

	blocks := restoreCommands(t)
	sh.expect(nodes[0].awaitEmpty("/var/lib/seqd"), 0, blocks[1].Commands[0])
	statement, _ := app.nextSteps(sh.expect(nodes[0], 1, blocks[1].Commands[1]))
	sh.write("resume.sql", statement)
	for _, line := range blocks[2].Commands {
		sh.expect(nodes[0], 0, line)
	}

	use()

	t.Log("Restore an archive")
	archive := "SEQD_ARCHIVE=postgres://seqd:secret@" + app.addr + "/seqd"
	replace(false, archive)
	nodes[0].awaitStatus(" attached", 1)
	use()
	replace(true, archive)

	nodes[0].await(func() bool { return restoreHint.MatchString(nodes[0].process.Tail()) })
	id := restoreHint.FindStringSubmatch(sh.expect(nodes[0], 2, blocks[3].Commands[0]))[1]
	sh.expect(nodes[0], 0, strings.Replace(blocks[3].Commands[1], " ID", " "+id, 1))
	use()
}

// awaitStatus waits until seqd cluster status shows a text the given number of times.
func (c *container) awaitStatus(text string, times int) {
	c.t.Helper()
	c.await(func() bool {
		status, _ := c.command(imageUser, "seqd", "cluster", "status").Output()
		return strings.Count(string(status), text) == times
	})
}
