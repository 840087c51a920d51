package install

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/seqd/tools/proc"
)

// bootScript boots a copy of a root file system with systemd-nspawn. Its arguments are a scratch directory, the
// root file system, and the cgroups to run in. The private /run keeps systemd-nspawn's state off the host.
const bootScript = `set -e
dir=$1 like=$2
shift 2
for cgroup; do echo $$ >"$cgroup/cgroup.procs"; done
mount -t tmpfs seqd "$dir"
mount -t tmpfs seqd /run
mkdir "$dir/changes" "$dir/work" "$dir/root"
mount -t overlay seqd -o lowerdir="$like",upperdir="$dir/changes",workdir="$dir/work" "$dir/root"
ip link set lo up
exec systemd-nspawn --directory "$dir/root" --boot --keep-unit --register=no --link-journal=no --resolv-conf=off \
  --console=pipe --machine "$(uname -n | cut -c1-60)"`

// boot starts a machine that runs systemd, in a network of its own.
func boot(t *testing.T, like string) (*machine, error) {
	t.Helper()

	if _, err := exec.LookPath("systemd-nspawn"); err != nil {
		return nil, err
	}

	for _, needed := range []string{"lib/systemd/systemd", "usr/bin/sudo"} {
		if _, err := os.Stat(filepath.Join(like, needed)); err != nil {
			return nil, err
		}
	}

	cgroups, err := childCgroups(t)
	if err != nil {
		return nil, err
	}

	m := &machine{holder: exec.Command("unshare",
		append([]string{"--net", "--mount", "sh", "-c", bootScript, "sh", t.TempDir(), like}, cgroups...)...)}
	p, err := proc.Start(m.holder, syscall.SIGTERM, nil)
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { _ = end(p, syscall.SIGKILL) })

	for deadline := time.Now().Add(waitLimit); time.Now().Before(deadline); {
		select {
		case <-p.Done():
			return nil, fmt.Errorf("systemd-nspawn exited: %s", p.Tail())
		case <-time.After(200 * time.Millisecond):
		}

		children, _ := os.ReadFile(fmt.Sprintf("/proc/%[1]d/task/%[1]d/children", p.PID()))
		m.init, _ = strconv.Atoi(strings.TrimSpace(string(children)))
		if name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", m.init)); string(name) != "systemd\n" {
			continue
		}

		state, _ := m.command(0, "systemctl", "is-system-running").Output()
		if slices.Contains([]string{"running\n", "degraded\n"}, string(state)) {
			return m, nil
		}
	}

	return nil, fmt.Errorf("systemd did not finish booting: %s", p.Tail())
}

// childCgroups creates a cgroup below this process's own in each hierarchy that systemd uses, so that the machines
// do not share one. The cgroups are removed when the test ends.
func childCgroups(t *testing.T) (created []string, err error) {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}

	name := "seqd-test-" + rand.Text() // systemd-nspawn expects the same name in every hierarchy.
	for line := range strings.Lines(string(own)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		for _, hierarchy := range map[string][]string{"": {"", "unified"}, "name=systemd": {"systemd"}}[fields[1]] {
			parent := filepath.Join("/sys/fs/cgroup", hierarchy, fields[2])
			if _, err := os.Stat(filepath.Join(parent, "cgroup.procs")); err != nil {
				continue
			}

			dir := filepath.Join(parent, name)
			if err := os.Mkdir(dir, 0o755); err != nil {
				return nil, err
			}
			t.Cleanup(func() {
				must.OK(t, sqltest.Retry(waitLimit, func() error { return removeCgroup(dir) }))
			})

			created = append(created, dir)
		}
	}

	if len(created) == 0 {
		return nil, errors.New("no cgroup hierarchy for systemd is mounted")
	}

	return created, nil
}

func removeCgroup(dir string) error {
	var all []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			all = append(all, path)
		}
		return err
	})

	for _, path := range slices.Backward(all) {
		err = errors.Join(err, os.Remove(path))
	}

	return err
}
