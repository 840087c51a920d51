package target

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

// fakeProc returns a reader for a fake /proc. Process 10 is a server with children 11 and 12 and grandchild 13, some
// of which share its listening socket. Process 20 is unrelated.
func fakeProc(t *testing.T) *cpuReader {
	t.Helper()

	dir := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for _, p := range []struct{ pid, parent, utime, socket int }{
		{10, 1, 100, 555}, {11, 10, 200, 555}, {12, 10, 300, 0}, {13, 12, 400, 555}, {20, 1, 5000, 777},
	} {
		pid := strconv.Itoa(p.pid)
		write(pid+"/stat",
			pid+" (a b) c) S "+strconv.Itoa(p.parent)+" 0 0 0 0 0 0 0 0 0 "+strconv.Itoa(p.utime)+" 10 20 30 20 0")
		if err := os.MkdirAll(filepath.Join(dir, pid, "fd"), 0o700); err != nil {
			t.Fatal(err)
		}

		if p.socket > 0 {
			err := os.Symlink("socket:["+strconv.Itoa(p.socket)+"]", filepath.Join(dir, pid, "fd", "3"))
			if err != nil {
				t.Fatal(err)
			}
		}
	}

	write("net/tcp", "head\n 0: 0100007F:1538 00000000:0000 0A 0:0 00:0 0 0 0 555 1\n 1: 0100007F:1538 0100007F:9999 01 0:0 00:0 0 0 0 556 1\n")
	write("net/tcp6", "head\n 0: 00000000000000000000000001000000:1539 0:0 0A 0:0 00:0 0 0 0 777 1\n")
	write("net/unix", "Num RefCount Protocol Flags Type St Inode Path\n0: 2 0 10000 1 1 555 /run/pg/.s.PGSQL.5432\n")

	clock := func(pid int) (time.Duration, error) {
		if pid == 12 { // Without a CPU clock, the reader falls back to ticks.
			return 0, os.ErrInvalid
		}
		return time.Duration(pid) * time.Millisecond, nil
	}

	return &cpuReader{proc: dir, clock: clock}
}

func TestCPUOfProcessTree(t *testing.T) {
	m := fakeProc(t)
	m.roots = []int{10}
	got, err := m.read(t.Context())
	if err != nil || got != (10+11+13)*time.Millisecond+3100*time.Millisecond+4*500*time.Millisecond {
		t.Errorf("%v, %v", got, err)
	}

	m.roots = []int{99}
	if _, err := m.read(t.Context()); err == nil {
		t.Error("reading the CPU time of an exited process succeeded, want an error")
	}
}

func TestListener(t *testing.T) {
	m := fakeProc(t)
	for _, tt := range []struct {
		host string
		port int
		want int
	}{
		{"127.0.0.1", 0x1538, 10},
		{"localhost", 0x1539, 20},
		{"127.0.0.1", 0x1539, 20},
		{"/run/pg", 5432, 10},
		{"/run/pg", 5433, 0},
		{"127.0.0.1", 1, 0},
	} {
		if got, err := m.listener(t.Context(), tt.host, tt.port); got != tt.want || (err != nil) != (tt.want == 0) {
			t.Errorf("%s:%d: process %d, %v; want %d", tt.host, tt.port, got, err, tt.want)
		}
	}
}

// expiring is a context that is done after a number of checks.
type expiring struct {
	context.Context
	checks int
}

func (c *expiring) Err() error {
	if c.checks--; c.checks < 0 {
		return context.DeadlineExceeded
	}
	return nil
}

// TestSearchStopsAtAnyPoint checks that an unfinished search never returns a child of the server as its result.
func TestSearchStopsAtAnyPoint(t *testing.T) {
	m := fakeProc(t)
	const steps = 6 + 5 + 4 // The entries of /proc, its processes and their open files.
	for checks := range steps {
		ctx := &expiring{context.Background(), checks}
		if pid, err := m.listener(ctx, "127.0.0.1", 0x1538); err != context.DeadlineExceeded {
			t.Errorf("after %d steps: got process %d and %v", checks, pid, err)
		}
	}
}

func TestKinds(t *testing.T) {
	for text, want := range map[string][2]string{
		"PostgreSQL 15.18 (Debian 15.18-0+deb12u1) on x86_64-pc-linux-gnu, compiled by gcc": {
			"PostgreSQL", "15.18 (Debian 15.18-0+deb12u1)",
		},
		"PostgreSQL 15.18 (seqd)": {"seqd", "PostgreSQL 15.18 (seqd)"},
		"CockroachDB CCL v23.1.0 (x86_64-pc-linux-gnu, built 2023)": {
			"CockroachDB", "CockroachDB CCL v23.1.0",
		},
		"PostgreSQL 11.2-YB-2.19.0.0-b0 on x86_64-pc-linux-gnu, compiled by gcc": {
			"YugabyteDB", "PostgreSQL 11.2-YB-2.19.0.0-b0",
		},
		"Something 1, else": {"Something 1", "Something 1, else"},
	} {
		if kind, version := kindOf(text); kind != want[0] || version != want[1] {
			t.Errorf("%s: %q %q", text, kind, version)
		}
	}
}
