package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// suite holds the state of one benchmark run.
type suite struct {
	rounds     int
	span       time.Duration // Time under load per server and round.
	manualOnly bool          // Only the measurements for the manual are wanted.
	begun      time.Time
	stopped    atomic.Bool
	running    map[string]*server
	folder     string // Directory for the servers' data; deleted at the end.
	syncTime   string // Duration of a durable write in that directory.
	rows       []row
	results    map[string]samples // All measurements, by benchmark.
	lines      []string           // Output for benchstat.
	notes      []string
	incomplete bool // A part or a server was omitted.

	mockSyncTime, mockRoundTrip string // Measured delays of the mocks; empty if they were not used.
}

// part is a group of rows that are measured together.
type part struct {
	name  string
	about string
	run   func(*suite) error
}

var allParts = []part{
	{"prepared", "one prepared statement per round trip, 32 and 8 clients", (*suite).prepared},
	{"simple", "one Query message per round trip, 32 clients", (*suite).simple},
	{"pipelined", "pipelines of 100, 8 clients", (*suite).pipelined},
	{"latency", "one connection, server and client on one core", (*suite).latency},
	{"beside", "latency of a light client next to a noisy neighbor", (*suite).beside},
	{"idle", "memory per idle connection", (*suite).idle},
	{"connect", "connect, call nextval once, disconnect", (*suite).connect},
	{"secured", "TLS and password authentication", (*suite).secured},
	{"crowded", "10,000 connections of which 100 are busy", (*suite).crowded},
	{"tests", "an application's tests, on an ephemeral seqd and on PostgreSQL in RAM without fsync", (*suite).appTests},
	{"rows", "a queue, a gapless counter, updates of different rows; 32 clients", (*suite).rowLocks},
	{"cluster", "one hot sequence on three nodes", (*suite).cluster},
	{"many", "1,000,000 sequences; memory, startup time and snapshots", (*suite).many},
	{"tenants", "a sequence for each of 10,000 tenants, 32 clients", (*suite).tenants},
	{"durable", "every value committed, and counters per key; 32, 256 and 1 clients", (*suite).durable},
	{"follower", "clients of a follower and of the leader", (*suite).follower},
	{"kinds", "plain, time-ordered and shuffled values", (*suite).kinds},
	{"keys", "new keys, one hot key and idempotent requests", (*suite).keys},
	{"arrays", "arrays of 1,000 keys on three nodes", (*suite).keyArrays},
	{"realistic", "fixed rates on one node, with 1 ms per sync", (*suite).realistic},
	{"replicated", "three nodes and three etcd nodes, with 1 ms per sync and per round trip", (*suite).replicated},
	{"keys10m", "10,000,000 keys on three nodes; memory, snapshots and failover", (*suite).manyKeys},
}

// errStopped reports that the user has interrupted the run.
var errStopped = errors.New("interrupted")

func (s *suite) run(parts []part, out string, rewrite bool) (err error) {
	if s.folder, err = os.MkdirTemp("", "seqd-bench-"); err != nil {
		return err
	}
	defer os.RemoveAll(s.folder)

	s.syncTime = syncTime(s.folder)
	defer s.stopAll()

	failure := s.measure(parts)
	fmt.Print("\n", s.table())
	if rewrite && failure == nil {
		failure = s.rewrite()
	}
	if err := os.MkdirAll(filepath.Dir(out), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(out, []byte(s.benchstat()), 0o644); err != nil {
		return err
	}

	fmt.Printf("\nAll measurements are in %s. To compare them with an earlier run: go run golang.org/x/perf/cmd/benchstat@latest old.txt %s\n", out, out)
	return failure
}

// measure runs the parts. If a part fails, the remaining parts still run.
func (s *suite) measure(parts []part) (failure error) {
	for i, p := range parts {
		fmt.Fprintf(os.Stderr, "%5s  %d/%d %s: %s\n", s.clock(), i+1, len(parts), p.name, p.about)
		err := p.run(s)
		if err == nil {
			continue
		}

		failure = errors.Join(failure, fmt.Errorf("%s: %w", p.name, err))
		s.notes = append(s.notes, "Part "+p.name+" did not finish, so some of its rows are missing.")
		if s.stopped.Load() {
			break
		}

		s.restart(sortedKeys(s.running)) // The failed part may have left the servers in any state.
	}

	return failure
}

func (s *suite) clock() string {
	return time.Since(s.begun).Round(time.Second).String()
}

// progress prints a progress message for a slow step.
func (s *suite) progress(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%5s      %s\n", s.clock(), fmt.Sprintf(format, args...))
}

// omit notes that a part or a server cannot be measured on this machine.
func (s *suite) omit(note string) {
	s.incomplete = true
	if !slices.Contains(s.notes, note) {
		s.progress("%s", note)
		s.notes = append(s.notes, note)
	}
}

// record stores the results of one round for the table and for benchstat.
func (s *suite) record(m samples, bench, server string, figures map[string]float64) {
	var line strings.Builder
	fmt.Fprintf(&line, "Benchmark%s/server=%s 1", bench, strings.ReplaceAll(server, " ", "-"))
	if s.results == nil {
		s.results = map[string]samples{}
	}

	s.results[bench] = m
	for _, unit := range sortedKeys(figures) {
		m.add(server, unit, figures[unit])
		fmt.Fprintf(&line, " %.6g %s", figures[unit], unit)
	}

	s.lines = append(s.lines, line.String())
}

func (s *suite) benchstat() string {
	head := "goos: " + machine.OS + "\npkg: seqd\n"
	if machine.Model != "" {
		head += "cpu: " + machine.Model + "\n"
	}
	return head + strings.Join(s.lines, "\n") + "\n"
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
