// Package memorylimit runs a seqd process under a memory limit.
package memorylimit

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"seqd/cmd/e2e/harness/seqdserver"
)

// sampleInterval is the interval at which the watchdog reads the resident size of the process.
const sampleInterval = 10 * time.Millisecond

// Server is a seqd process that is killed if it exceeds a memory limit.
type Server struct {
	*seqdserver.Server
	// NoCgroup is the reason why the kernel does not enforce the limit, or nil if it does. Without a cgroup, a
	// watchdog kills the process when its resident size exceeds the limit. Callers should report this to the user.
	NoCgroup error

	cgroup string // Directory of the cgroup; empty if there is none.
	peak   atomic.Int64
}

// Start starts seqd with a memory limit in bytes. It requires Linux. The caller must close the server.
func Start(limit int64, opts seqdserver.Options) (*Server, error) {
	if _, err := residentSize(os.Getpid()); err != nil {
		return nil, errors.Join(errors.ErrUnsupported, err)
	}

	s := new(Server)
	s.cgroup, s.NoCgroup = newCgroup(limit)
	if s.NoCgroup == nil {
		opts.Prefix = []string{"sh", "-c", `echo $$ > "$0" && exec "$@"`, filepath.Join(s.cgroup, "cgroup.procs")}
	} else {
		// seqd derives the same limits from this setting as from a cgroup.
		opts.Prefix = []string{"env", fmt.Sprintf("GOMEMLIMIT=%d", limit/10*9)}
	}

	var err error
	if s.Server, err = seqdserver.Start(opts); err != nil {
		return nil, errors.Join(err, s.removeCgroup())
	}

	go s.watch(limit)
	return s, nil
}

// newCgroup creates a child of the calling process's cgroup, and returns its directory.
func newCgroup(limit int64) (string, error) {
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}

	parent := ""
	file := ""
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if _, path, ok := strings.Cut(line, ":memory:"); ok {
			parent = filepath.Join("/sys/fs/cgroup/memory", path)
			file = "memory.limit_in_bytes"
			break
		}
		if path, ok := strings.CutPrefix(line, "0::"); ok {
			parent = filepath.Join("/sys/fs/cgroup", path)
			file = "memory.max"
		}
	}

	if parent == "" {
		return "", errors.New("the process is in no memory cgroup")
	}

	dir, err := os.MkdirTemp(parent, "seqd-test-")
	if err != nil {
		return "", err
	}

	// Do not create the file. It is missing if the parent does not delegate the memory controller.
	f, err := os.OpenFile(filepath.Join(dir, file), os.O_WRONLY, 0)
	if err == nil {
		_, err = fmt.Fprint(f, limit)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return "", errors.Join(err, os.Remove(dir))
	}

	return dir, nil
}

// watch records the peak resident size until the process exits. It also enforces the limit, which a cgroup does not
// do if the machine has swap space.
func (s *Server) watch(limit int64) {
	for {
		select {
		case <-s.Done():
			return
		case <-time.After(sampleInterval):
		}

		size, _ := residentSize(s.PID()) // The process may just have exited.
		s.peak.Store(max(s.peak.Load(), size))
		if size > limit {
			_ = s.Kill9() // The caller notices that the process has exited.
		}
	}
}

// residentSize returns the anonymous resident memory of a process, in bytes.
func residentSize(pid int) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}

	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	number, _, _ := strings.Cut(rest, "kB")
	kib, err := strconv.ParseInt(strings.TrimSpace(number), 10, 64)
	return kib << 10, err
}

// Peak returns the largest resident size that has been observed, in bytes.
func (s *Server) Peak() int64 { return s.peak.Load() }

// Close kills the process and removes its cgroup.
func (s *Server) Close() error { return errors.Join(s.Server.Close(), s.removeCgroup()) }

func (s *Server) removeCgroup() error {
	if s.cgroup == "" {
		return nil
	}
	return os.Remove(s.cgroup)
}
