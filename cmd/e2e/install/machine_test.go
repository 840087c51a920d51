package install

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testenv"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/proc"
)

// machine is a disposable system. All changes to its files stay in memory. It has its own processes, which exit with
// it, and its own network, in which every port is free.
type machine struct {
	root   string // Path of the machine's root directory.
	holder *exec.Cmd
	init   int // Process ID of systemd if the machine was booted, and otherwise 0.
}

// mount makes a directory or file of the host visible inside a machine.
type mount struct{ from, to string }

// begin is the script that sets up a machine from a root file system. It prints a line when the machine is ready, and
// exits when its standard input is closed.
const begin = `set -e
dir=$1 like=$2
shift 2
mount -t tmpfs seqd "$dir"
mkdir "$dir/changes" "$dir/work" "$dir/root"
mount -t overlay seqd -o lowerdir="$like",upperdir="$dir/changes",workdir="$dir/work" "$dir/root"
mkdir -p "$dir/root/proc" "$dir/root/dev"
mount -t proc proc "$dir/root/proc"
mount --bind /dev "$dir/root/dev"
while [ $# -gt 0 ]; do
  if [ -d "$1" ]; then mkdir -p "$dir/root$2"; else touch "$dir/root$2"; fi
  mount --bind "$1" "$dir/root$2"
  shift 2
done
ip link set lo up
echo there
exec cat`

// newMachine creates a machine whose files start as a copy of the directory like. The argument network is the command
// prefix that runs a command in the machine's network.
func newMachine(t *testing.T, like string, network []string, mounts ...mount) *machine {
	t.Helper()
	testskip.Slow(t, testskip.NeedsRoot)

	if os.Getuid() != 0 {
		testskip.Missing(t, testskip.Root, errors.New("only root can make a system to install on"))
	}

	dir := t.TempDir()
	args := append(slices.Clone(network), "unshare", "--mount", "--pid", "--fork",
		"--kill-child", "sh", "-c", begin, "sh", dir, like)
	for _, x := range mounts {
		args = append(args, x.from, x.to)
	}

	m := &machine{root: filepath.Join(dir, "root"), holder: exec.Command(args[0], args[1:]...)}
	var said strings.Builder
	m.holder.Stderr = &said
	in, err := m.holder.StdinPipe()
	must.OK(t, err)
	out, err := m.holder.StdoutPipe()
	must.OK(t, err)
	must.OK(t, m.holder.Start())
	t.Cleanup(func() {
		_ = in.Close()
		_ = m.holder.Wait()
	})

	if _, err := io.ReadFull(out, make([]byte, len("there\n"))); err != nil {
		_ = m.holder.Wait()
		testskip.Missing(t, testskip.Root, fmt.Errorf("no system to install on: %s", strings.TrimSpace(said.String())))
	}

	return m
}

// ownNetwork is the command prefix for a new, private network namespace.
var ownNetwork = []string{"unshare", "--net"}

// environment is the environment of a machine's services and commands.
var environment = []string{
	"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
	"LC_ALL=C.UTF-8",
	"DEBIAN_FRONTEND=noninteractive",
}

// command returns a command that runs in the machine with the given user ID.
func (m *machine) command(user int, args ...string) *exec.Cmd {
	holder := fmt.Sprintf("/proc/%d/", m.holder.Process.Pid)
	id := strconv.Itoa(user)
	root := filepath.Join(holder, "root", m.root)
	inside := []string{
		"--mount=" + holder + "ns/mnt", "--net=" + holder + "ns/net", "--pid=" + holder + "ns/pid_for_children",
		"--root=" + root, "--wd=" + root, "--setuid", id, "--setgid", id, "--",
	}
	if m.init != 0 {
		inside = []string{
			"--target", strconv.Itoa(m.init), "--all", "--root", "--wd", "--setuid", id, "--setgid", id, "--",
		}
	}

	cmd := exec.Command("nsenter", append(inside, args...)...)
	cmd.Env = environment
	return cmd
}

// run runs a command in the machine as root, and returns its output.
func (m *machine) run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := m.command(0, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// end sends a signal to the program that a machine's command runs, and waits for it to exit. The program is a child of
// nsenter, so signaling nsenter itself would leave the program running.
func end(p *proc.Process, sig syscall.Signal) error {
	return errors.Join(signal(p, sig), p.Wait(seqdserver.StopTimeout))
}

// signal sends a signal to the only child of a process.
func signal(p *proc.Process, sig syscall.Signal) error {
	children, err := os.ReadFile(fmt.Sprintf("/proc/%[1]d/task/%[1]d/children", p.PID()))
	if err != nil {
		return err
	}

	pid, err := strconv.Atoi(strings.TrimSpace(string(children)))
	if err != nil {
		return err
	}

	return syscall.Kill(pid, sig)
}

// draw creates a sequence with psql, and returns its first value.
func (m *machine) draw(t *testing.T, host string) string {
	t.Helper()
	out := m.run(t, "psql", "-X", "-h", host, "-p", "5433", "-U", "postgres", "-Atq",
		"-c", "create sequence orders start 1000", "-c", "select nextval('orders')")
	return strings.TrimSpace(out)
}

// repository returns the root directory of the repository.
func repository(t *testing.T) string {
	t.Helper()
	out, err := testenv.Tool("go", "env", "GOMOD").Output()
	must.OK(t, err)
	return filepath.Dir(strings.TrimSpace(string(out)))
}

// version returns the version that the packages get, which is that of the source tree.
func version(t *testing.T) string {
	t.Helper()

	source, err := os.ReadFile(filepath.Join(repository(t), "cmd/seqd/main.go"))
	must.OK(t, err)
	_, rest, _ := strings.Cut(string(source), `const version = "`)
	number, _, _ := strings.Cut(rest, `"`)
	return number
}

// build runs a command in the repository.
func build(t *testing.T, args ...string) {
	t.Helper()
	cmd := testenv.Tool(args[0], args[1:]...)
	cmd.Dir, cmd.Env = repository(t), append(cmd.Env, "MAKEFLAGS=") // The test may run under make.
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// pack builds one kind of package for Linux from the seqd under test, and returns the package's path.
func pack(t *testing.T, kind, folder string) string {
	t.Helper()
	return packFor(t, "linux", kind, folder)
}

// packFor is like pack, for the given operating system.
func packFor(t *testing.T, system, kind, folder string) string {
	t.Helper()

	args := []string{
		"go", "run", "./cmd/packaging", "-only", kind, "-platforms", system + "/" + runtime.GOARCH, "-out", folder,
	}
	if os.Getenv(seqdserver.BinEnv) != "" { // Otherwise cmd/packaging builds a static binary.
		args = append(args, "-binary", seqdserver.BinaryForTest(t))
	}

	build(t, args...)
	found, err := filepath.Glob(filepath.Join(folder, "seqd*"))
	if err != nil || len(found) != 1 {
		t.Fatal(found, err)
	}

	return found[0]
}
