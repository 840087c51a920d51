package target

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"seqd/protocol/conninfo"
)

// cpuReader measures the total CPU time of a server: its top-level processes and all their descendants. Exited
// children are included too, if their parent waited for them. The kernel then adds their time to the parent's.
// PostgreSQL's postmaster waits for its children.
type cpuReader struct {
	roots []int
	proc  string // mount point of procfs
	clock func(pid int) (time.Duration, error)
}

func newCPUReader() *cpuReader { return &cpuReader{proc: "/proc", clock: processClock} }

// ticksPerSecond is the time unit of /proc/PID/stat: USER_HZ, which is 100 on every Linux platform that Go
// supports.
const ticksPerSecond = 100

// processClock returns the CPU time of all threads of a process, including exited ones, with nanosecond resolution.
// The 10 ms ticks of /proc/PID/stat are too coarse, because a measurement may last little more than ten ticks.
func processClock(pid int) (time.Duration, error) {
	const scheduled = 2 // CPUCLOCK_SCHED, for the kernel's MAKE_PROCESS_CPUCLOCK(pid, clock)
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|scheduled), &t); err != nil {
		return 0, err
	}
	return time.Duration(t.Nano()), nil
}

var errNoProc = errors.New("the server's processes are not visible in /proc")

// searchTimeout limits the search for the server's processes, which reads the open files of all processes.
const searchTimeout = 5 * time.Second

var errSlowProc = fmt.Errorf("the server's process was not found within %v; the machine has too many processes or open files",
	searchTimeout)

// findProcesses returns a CPU reader for the server's processes. If the benchmark started the server, their IDs are
// known. For any other local server, findProcesses looks for the process that listens on the server's address.
func (t *Target) findProcesses(ctx context.Context) (*cpuReader, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, searchTimeout, errSlowProc)
	defer cancel()

	m := newCPUReader()
	switch {
	case t.spawned != nil:
		m.roots = t.spawned.PIDs()
	case !t.Info.Local:
		return nil, errors.New("the server is on another machine")
	default:
		c := t.Servers[0]
		pid, err := m.listener(ctx, c.Host, int(c.Port))
		if err != nil {
			return nil, err
		}
		m.roots = []int{pid}
	}

	if _, err := m.read(ctx); err != nil {
		return nil, cmp.Or(context.Cause(ctx), errNoProc)
	}

	return m, nil
}

// read returns the sum of user and system CPU time.
func (m *cpuReader) read(ctx context.Context) (time.Duration, error) {
	all, err := m.processes(ctx)
	if err != nil {
		return 0, err
	}

	var sum time.Duration
	todo := slices.Clone(m.roots)
	for len(todo) > 0 {
		pid := todo[0]
		todo = todo[1:]

		p, ok := all[pid]
		if !ok {
			if slices.Contains(m.roots, pid) {
				return 0, fmt.Errorf("process %d: %w", pid, fs.ErrNotExist)
			}
			continue
		}

		if used, err := m.clock(pid); err == nil {
			p.own = used
		}

		sum += p.own + p.children
		for child, c := range all {
			if c.parent == pid {
				todo = append(todo, child)
			}
		}
	}

	return sum, nil
}

type process struct {
	parent   int
	own      time.Duration // CPU time of the process itself
	children time.Duration // CPU time of the children that it has waited for
}

func (m *cpuReader) processes(ctx context.Context) (map[int]process, error) {
	entries, err := os.ReadDir(m.proc)
	if err != nil {
		return nil, err
	}

	all := map[int]process{}
	for _, e := range entries {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}

		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}

		text, err := os.ReadFile(filepath.Join(m.proc, e.Name(), "stat"))
		if err != nil {
			continue // the process has exited
		}
		if p, err := parseStat(text); err == nil {
			all[pid] = p
		}
	}

	return all, nil
}

// parseStat parses /proc/PID/stat. The command name, in parentheses, can contain any character.
func parseStat(text []byte) (p process, err error) {
	i := bytes.LastIndexByte(text, ')')
	fields := bytes.Fields(text[i+1:])
	if i < 0 || len(fields) < 15 {
		return p, fmt.Errorf("invalid /proc/PID/stat contents: %q", text)
	}
	if p.parent, err = strconv.Atoi(string(fields[1])); err != nil {
		return p, err
	}

	for i, field := range fields[11:15] { // utime, stime, cutime, cstime
		n, err := strconv.ParseInt(string(field), 10, 64)
		if err != nil {
			return p, err
		}

		if used := time.Duration(n) * time.Second / ticksPerSecond; i < 2 {
			p.own += used
		} else {
			p.children += used
		}
	}

	return p, nil
}

// listener returns the PID of the local process that listens on a TCP port or, if host is a directory, on the Unix
// socket in it.
func (m *cpuReader) listener(ctx context.Context, host string, port int) (int, error) {
	inodes := map[string]bool{}
	if conninfo.IsSocket(host) {
		name := filepath.Join(host, ".s.PGSQL."+strconv.Itoa(port))
		m.table("unix", func(f []string) {
			if len(f) > 7 && f[7] == name {
				inodes[f[6]] = true
			}
		})
	} else {
		listens := func(f []string) {
			const listening = "0A"
			if len(f) > 9 && f[3] == listening && strings.HasSuffix(f[1], fmt.Sprintf(":%04X", port)) {
				inodes[f[9]] = true
			}
		}

		m.table("tcp", listens)
		if ip := net.ParseIP(host); ip == nil || ip.To4() == nil || len(inodes) == 0 {
			m.table("tcp6", listens) // an IPv6 socket can also accept IPv4 connections
		}
	}

	var all map[int]process
	if len(inodes) > 0 {
		all, _ = m.processes(ctx) // After an error, no process is found.
	}

	var holders []int
	for pid := range all {
		if ctx.Err() == nil && m.holds(ctx, pid, inodes) {
			holders = append(holders, pid)
		}
	}

	switch {
	case ctx.Err() != nil:
		return 0, context.Cause(ctx)
	case len(holders) == 0:
		return 0, fmt.Errorf("cannot find the process listening on port %d; it may belong to another user or run in a container", port)
	}

	slices.Sort(holders)
	return commonAncestor(all, holders)
}

// holds reports whether a process has one of the sockets open. It gives up when ctx is done.
func (m *cpuReader) holds(ctx context.Context, pid int, inodes map[string]bool) bool {
	dir := filepath.Join(m.proc, strconv.Itoa(pid), "fd")
	links, _ := os.ReadDir(dir) // The process may have exited, or belong to another user.
	for _, link := range links {
		if ctx.Err() != nil {
			break
		}

		to, _ := os.Readlink(filepath.Join(dir, link.Name())) // The file may have been closed.
		if inode, ok := strings.CutPrefix(to, "socket:["); ok && inodes[strings.TrimSuffix(inode, "]")] {
			return true
		}
	}

	return false
}

// commonAncestor returns the one process in pids from which all the others descend. Several processes can hold the
// same listening socket, because a server's children can inherit it.
func commonAncestor(all map[int]process, pids []int) (int, error) {
	root := 0
	for _, pid := range pids {
		if descends(all, pid, pids) {
			continue
		}
		if root != 0 {
			return 0, fmt.Errorf("processes %d and %d both listen on the server's address", root, pid)
		}
		root = pid
	}

	return root, nil
}

// descends reports whether the process pid is a descendant of any process in the given list.
func descends(all map[int]process, pid int, others []int) bool {
	for steps := len(all); pid != 0 && steps > 0; steps-- { // Reused process IDs could form a cycle.
		pid = all[pid].parent
		if slices.Contains(others, pid) {
			return true
		}
	}

	return false
}

// table calls f with the fields of each line of a socket table in /proc/net, such as /proc/net/tcp.
func (m *cpuReader) table(kind string, f func(fields []string)) {
	text, err := os.ReadFile(filepath.Join(m.proc, "net", kind))
	if err != nil {
		return
	}

	for line := range strings.Lines(string(text)) {
		f(strings.Fields(line))
	}
}
