package install

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// podmanEnv is the environment variable that, set to 1, enables TestPodman. make packages-check sets it.
const podmanEnv = "SEQD_REQUIRE_PODMAN"

// podman runs one container at a time. It has its own storage, and its containers have no network.
type podman struct {
	t   *testing.T
	dir string
}

// try runs podman. It uses runc, because crun does not support machines that have both versions of cgroups.
func (p podman) try(args ...string) (string, error) { return p.tryWithInput(nil, args...) }

func (p podman) tryWithInput(stdin io.Reader, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*seqdserver.StartTimeout) // It also runs during cleanup.
	defer cancel()

	cmd := exec.CommandContext(ctx, "podman", append([]string{
		"--root", p.dir + "/root", "--runroot", p.dir + "/run", "--tmpdir", p.dir + "/tmp",
		"--runtime", "runc", "--cgroup-manager", "cgroupfs", "--events-backend", "none",
	}, args...)...)
	cmd.Stdin = stdin

	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// expect runs podman, and checks that it succeeds with the given output.
func (p podman) expect(want string, args ...string) {
	p.t.Helper()
	if got, err := p.try(args...); err != nil || (got != want && want != anything) {
		log, _ := p.try("logs", "seqd")
		p.t.Fatalf("podman %q: %v\n%s\nwant: %s\ncontainer log:\n%s", args, err, got, want, log)
	}
}

const anything = "any output"

// runFlags apply to every container. The limits are low, because podman's defaults can exceed those of its parent.
const runFlags = "--pull never --network none --ulimit nofile=4096:4096 --ulimit nproc=4096:4096"

func (p podman) removeAll() { p.expect(anything, "rm", "--all", "--force", "--time", "0") }

// create starts a container of the image for tests.
func (p podman) create(flags ...string) {
	p.t.Helper()
	p.t.Cleanup(p.removeAll)
	p.expect(anything,
		slices.Concat(strings.Fields("run --detach --name seqd "+runFlags), flags, []string{"localhost/seqd-test"})...)
}

// start starts a container, and waits until the image's health check succeeds.
func (p podman) start(flags ...string) {
	p.t.Helper()
	p.create(flags...)
	p.awaitHealthy()
}

func (p podman) awaitHealthy() {
	p.t.Helper()
	for range seqdserver.Attempts() {
		out, err := p.try("healthcheck", "run", "seqd")
		if err == nil {
			return
		}
		if !strings.Contains(out, "unhealthy") {
			break
		}
	}

	p.expect("", "healthcheck", "run", "seqd")
}

// stop checks that the container exits cleanly, and removes it with its anonymous volumes.
func (p podman) stop() {
	p.t.Helper()
	p.expect(anything, "stop", "--time", "60", "seqd")
	p.expect("0", "inspect", "--format", "{{.State.ExitCode}}", "seqd")
	p.expect(anything, "rm", "--volumes", "seqd")
}

// TestPodman runs the image in a container engine, in the ways in which users run the postgres image.
func TestPodman(t *testing.T) {
	if os.Getenv(podmanEnv) != "1" {
		testskip.Missing(t, podmanEnv, errors.New("only make packages-check runs the image under podman"))
	}

	dir, err := os.MkdirTemp("", "seqd-podman-") // The path of t.TempDir can be too long for podman.
	must.OK(t, errors.Join(err, os.Chmod(dir, 0o755)))
	t.Cleanup(func() {
		_ = syscall.Unmount(dir+"/root/overlay", 0) // The overlay driver may leave its directory mounted.
		must.OK(t, os.RemoveAll(dir))
	})

	if !t.Run("manual", func(t *testing.T) { loadAndRun(podman{t, dir}) }) {
		return
	}

	t.Run("tags", func(t *testing.T) {
		for _, tag := range []string{version(t), "latest"} {
			podman{t, dir}.expect("", "image", "exists", "localhost/seqd:"+tag)
			podman{t, dir}.expect("", "image", "exists", "localhost/seqd-test:"+tag)
		}
	})
	t.Run("pasted command", func(t *testing.T) { testPastedCommand(podman{t, dir}) })
	t.Run("variables", func(t *testing.T) { testVariables(podman{t, dir}) })
	t.Run("no password", func(t *testing.T) {
		p := podman{t, dir}
		p.create("-e", "POSTGRES_DB=ids")
		p.expect("2", "wait", "seqd")
	})

	script := initScript(t, "create sequence orders")
	owned := t.TempDir()
	must.OK(t, os.Chown(owned, 1000, 1000))

	for name, flags := range map[string]string{
		"volume of seqd":              "-v a:/var/lib/seqd",
		"volume of postgres 15 to 17": "-v b:/var/lib/postgresql/data",
		"volume of postgres 18":       "-v c:/var/lib/postgresql",
		"data directory of 18":        "-v d:/var/lib/postgresql/18/docker",
		"PGDATA in a volume":          "-v e:/var/lib/postgresql/data -e PGDATA=/var/lib/postgresql/data/pgdata",
		"PGDATA of 17 as in 18":       "-v f:/var/lib/postgresql -e PGDATA=/var/lib/postgresql/17/docker",
		"read-only root":              "-v g:/var/lib/postgresql/data --read-only --read-only-tmpfs=false",
		"user with a volume":          "-v h:/var/lib/seqd --user 1000:1000",
		"user with a bind mount":      "-v " + owned + ":/var/lib/postgresql/data --user 1000:1000",
		"tmpfs of seqd":               "--tmpfs /var/lib/seqd",
		"tmpfs of postgres":           "--tmpfs /var/lib/postgresql/data",
		"user with a tmpfs":           "--tmpfs /var/lib/seqd --user 1000:1000 --read-only",
	} {
		t.Run(name, func(t *testing.T) {
			p := podman{t, dir}
			args := append(strings.Fields(flags), "-e", "POSTGRES_PASSWORD=secret",
				"-v", script.from+":/docker-entrypoint-initdb.d/1.sql:ro")
			values := []string{"1", "2"} // A clean stop skips no value, so the container's replacement returns 2.
			if strings.HasPrefix(flags, "--tmpfs") {
				values = values[:1]
			}

			for _, value := range values {
				p.start(args...)
				p.expect(value, "exec", "seqd", "sh", "-c", `pg_isready -q && psql -Atc "select nextval('orders')"`)
				p.stop()
			}
		})
	}
}

// loadAndRun runs the commands of the manual, which load the image for the other tests. It publishes no port.
func loadAndRun(p podman) {
	p.t.Cleanup(p.removeAll)
	here := strings.NewReplacer("dist/seqd-*-image-amd64.tar", pack(p.t, "image", p.t.TempDir()),
		"docker run", "docker run "+runFlags, "-p 127.0.0.1:5432:5432", "")
	for _, block := range manual.Blocks(here.Replace(manual.Section(p.t, "docs/containers.md", "The container image"))) {
		for _, command := range block.Commands {
			p.expect(anything, strings.Fields(strings.TrimPrefix(command, "docker "))...)
		}
	}

	p.awaitHealthy()
	p.expect("1", "exec", "seqd", "psql", "postgresql://postgres:secret@127.0.0.1:5432", "-Atc", "select 1")
	p.stop()
}

// testPastedCommand creates a cluster, and then restores it, with the commands that a waiting container shows.
func testPastedCommand(p podman) {
	p.t.Cleanup(p.removeAll)

	// shown starts a container with an empty volume, and returns the arguments of a command in its log.
	shown := func(volume, pattern string) []string {
		p.expect(anything, strings.Fields("run --detach --name seqd "+runFlags+
			" --hostname localhost -e POSTGRES_PASSWORD=secret -v "+volume+":/var/lib/postgresql localhost/seqd")...)

		var command []string
		sqltest.Eventually(p.t, "the log shows a command", func() bool {
			log, _ := p.try("logs", "seqd")
			command = regexp.MustCompile(pattern).FindStringSubmatch(log)
			return command != nil
		})
		return strings.Fields(command[1])
	}

	p.expect(anything, shown("pasted", `podman (exec \w+ seqd init[^"\n]*)`)...)
	p.awaitHealthy()

	file := filepath.Join(p.t.TempDir(), "backup")
	p.expect(anything, "exec", "seqd", "seqd", "backup", "/var/lib/postgresql/backup")
	p.expect(anything, "cp", "seqd:/var/lib/postgresql/backup", file)
	p.stop()

	backup, err := os.Open(file)
	must.OK(p.t, err)
	defer backup.Close()

	out, err := p.tryWithInput(backup, shown("restored", `podman (exec [^"\n]*) <FILE`)...)
	if err != nil || !strings.Contains(out, "The server accepts connections.") {
		p.t.Errorf("the restore has returned %v:\n%s", err, out)
	}
	p.stop()
}

func testVariables(p podman) {
	secret := filepath.Join(p.t.TempDir(), "password")
	must.OK(p.t, os.WriteFile(secret, []byte("secret\n"), 0o644))
	p.start("-e", "POSTGRES_USER=app", "-e", "POSTGRES_DB=ids", "-e", "POSTGRES_PASSWORD_FILE=/run/secrets/password",
		"-v", secret+":/run/secrets/password:ro", "-e", "TZ=Europe/Berlin", "-v", "private:/var/lib/seqd")
	p.expect("healthy", "inspect", "--format", "{{.State.Health.Status}}", "seqd")

	login := func(password string) []string {
		return []string{"exec", "-e", "PGPASSWORD=" + password, "seqd", "psql", "-h", "127.0.0.1",
			"-p", "5432", "-U", "app", "-d", "ids",
			"-Atc", "select current_user, current_database(), current_setting('timezone')"}
	}

	p.expect("app|ids|Europe/Berlin", login("secret")...)
	if out, err := p.try(login("wrong")...); err == nil || !strings.Contains(out, "28P01") {
		p.t.Errorf("a login with a wrong password: %v, want 28P01\n%s", err, out)
	}

	info, err := os.Stat(filepath.Join(p.dir, "root/volumes/private/_data"))
	must.OK(p.t, err)
	if info.Mode().Perm() != 0o700 {
		p.t.Errorf("the data directory has the mode %v, want 0700", info.Mode())
	}

	// This user cannot enter the working directory.
	p.expect("", "exec", "--user", "1234", "seqd", "sh", "-c", "pg_isready -q")
	p.stop()

	p.start("-e", "POSTGRES_HOST_AUTH_METHOD=trust")
	p.expect("UTC", "exec", "seqd", "psql", "-h", "127.0.0.1", "-Atc", "show timezone")
	p.stop()
}
