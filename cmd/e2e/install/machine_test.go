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

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/proc"
)

// machine is a system to be thrown away. All that is changed there stays in memory. It has processes of
// its own, which end with it, and a network of its own, so that every port is free.
type machine struct {
	root   string // where it sees /
	holder *exec.Cmd
	init   int // Process ID of systemd if the machine was booted, and otherwise 0.
}

// mount is a folder or a file of this machine that another one sees.
type mount struct{ from, to string }

// begin makes a machine of a root file system. It reports when it is there, and ends with its input.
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

// newMachine makes a machine that begins with the file system in a folder. network is what a command
// begins with that is to run in its network.
func newMachine(t *testing.T, like string, network []string, mounts ...mount) *machine {
	t.Helper()
	if os.Getuid() != 0 {
		testskip.Missing(t, testskip.Root, errors.New("only root can make a system to install on"))
	}
	dir := t.TempDir()
	args := append(slices.Clone(network), "unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-c", begin, "sh", dir, like)
	for _, x := range mounts {
		args = append(args, x.from, x.to)
	}
	m := &machine{root: filepath.Join(dir, "root"), holder: exec.Command(args[0], args[1:]...)}
	var said strings.Builder
	m.holder.Stderr = &said
	in, err := m.holder.StdinPipe()
	must(t, err)
	out, err := m.holder.StdoutPipe()
	must(t, err)
	must(t, m.holder.Start())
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

// ownNetwork is a network that nobody else is in.
var ownNetwork = []string{"unshare", "--net"}

// environment is what services and commands of a machine have.
var environment = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C.UTF-8", "DEBIAN_FRONTEND=noninteractive"}

// command is one that runs there as a user, by number.
func (m *machine) command(user int, args ...string) *exec.Cmd {
	holder, id := fmt.Sprintf("/proc/%d/", m.holder.Process.Pid), strconv.Itoa(user)
	root := filepath.Join(holder, "root", m.root)
	inside := []string{"--mount=" + holder + "ns/mnt", "--net=" + holder + "ns/net", "--pid=" + holder + "ns/pid_for_children",
		"--root=" + root, "--wd=" + root, "--setuid", id, "--setgid", id, "--"}
	if m.init != 0 {
		inside = []string{"--target", strconv.Itoa(m.init), "--all", "--root", "--wd", "--setuid", id, "--setgid", id, "--"}
	}
	cmd := exec.Command("nsenter", append(inside, args...)...)
	cmd.Env = environment
	return cmd
}

// run runs a command there as root and returns what it prints.
func (m *machine) run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := m.command(0, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// end sends a signal to what a machine's command runs, and waits for its end. nsenter waits for it in
// another process, and would leave it behind.
func end(p *proc.Process, sig syscall.Signal) error {
	children, err := os.ReadFile(fmt.Sprintf("/proc/%[1]d/task/%[1]d/children", p.PID()))
	if err != nil {
		return err
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(children)))
	if err != nil {
		return err
	}
	return errors.Join(syscall.Kill(pid, sig), p.Wait(seqdserver.StopTimeout))
}

// draw makes a sequence by psql, and returns its first value.
func (m *machine) draw(t *testing.T, host string) string {
	t.Helper()
	out := m.run(t, "psql", "-X", "-h", host, "-p", "5433", "-U", "postgres", "-Atq",
		"-c", "create sequence orders start 1000", "-c", "select nextval('orders')")
	return strings.TrimSpace(out)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// repository is the top folder of the sources.
func repository(t *testing.T) string {
	t.Helper()
	out, err := exec.Command("go", "env", "GOMOD").Output()
	must(t, err)
	return filepath.Dir(strings.TrimSpace(string(out)))
}

// build runs a command in the repository.
func build(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Env = repository(t), append(proc.Environment(), "MAKEFLAGS=") // make may have started the test
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// pack makes one kind of package for this machine, of the seqd that is tested, and returns its path.
func pack(t *testing.T, kind, folder string) string {
	t.Helper()
	args := []string{"go", "run", "./cmd/packaging", "-only", kind, "-platforms", "linux/" + runtime.GOARCH, "-out", folder}
	if bin := os.Getenv(seqdserver.BinEnv); bin != "" { // else it builds one that needs no library
		bin, err := filepath.Abs(bin)
		must(t, err)
		args = append(args, "-binary", bin)
	}
	build(t, args...)
	found, err := filepath.Glob(filepath.Join(folder, "seqd*"))
	if err != nil || len(found) != 1 {
		t.Fatal(found, err)
	}
	return found[0]
}
