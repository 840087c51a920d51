package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"

	"seqd/cmd/e2e/harness/seqdserver"
)

const (
	perEntryUnit = "values/entry"
	entriesUnit  = "entries"
)

// durable measures requests that must wait for the Raft log.
func (s *suite) durable() error {
	defer s.restart([]string{redisDurable, postgres})
	if err := s.everyValueCommitted(); err != nil {
		return err
	}
	s.progress("counters per key")
	return s.countersPerKey()
}

// startNode starts a durable one-node cluster that has the sequence "s". The caller must stop it.
func (s *suite) startNode(name string, args ...string) (*server, error) {
	dir, err := os.MkdirTemp(s.folder, "node")
	if err != nil {
		return nil, err
	}
	c, err := seqdserver.StartCluster(seqdserver.ClusterOptions{Nodes: 1, DataDir: dir, Args: args, Binary: binaryOf(name)})
	if err != nil {
		return nil, err
	}
	if err := execute(c.DSN(0), "CREATE SEQUENCE s"); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &server{
		name: name, addr: c.Nodes[0].Addr(), pids: []int{c.Nodes[0].PID()}, stop: func() { _ = c.Close() },
		entries: func() (int64, error) { return c.Committed(0) },
	}, nil
}

// countEntries runs f, and returns the number of Raft log entries that a server from startNode committed meanwhile.
func countEntries(v *server, f func() error) (float64, error) {
	first, err := v.entries()
	if err != nil {
		return 0, err
	}
	if err := f(); err != nil {
		return 0, err
	}
	last, err := v.entries()
	return float64(last - first), err
}

// everyValueCommitted compares a sequence that reserves no values in advance with INCR in durable Redis.
func (s *suite) everyValueCommitted() error {
	s.restart([]string{redisDurable})
	servers, err := s.start([]string{redisDurable})
	if err != nil {
		return err
	}
	loads := map[string]*callLoad{redisDurable: {
		values: 1, argument: func(b []byte, _ int64) []byte { return appendKey(b, 0) },
		dial: func() (caller, error) { return dialRedis(servers[0].addr, "INCR") },
	}}
	for _, name := range withEarlier(seqdDisk) {
		v, err := s.startNode(name, "--prelog-max", "0")
		if err != nil {
			return err
		}
		defer v.stop()
		servers = append(servers, v)
		loads[name] = &callLoad{
			values: 1, argument: func([]byte, int64) []byte { return nil },
			dial: func() (caller, error) { return dialSQL(v.dsn(), nextPlain) },
		}
	}
	if err := s.againstRedis("Committed", "every value committed", servers, loads); err != nil {
		return err
	}
	for _, v := range servers {
		err = errors.Join(err, checkCounters(v, "s", loads[v.name].calls.Load()))
	}
	return err
}

const existingKeys = 100_000

var existingKeysLoad = keyLoad{
	existing: existingKeys,
	argument: func(b []byte, _ int64) []byte { return appendKey(b, rand.Int64N(existingKeys)) },
	seqd:     nextKeyed, postgres: upsert, redis: []string{"INCR"},
}

// countersPerKey compares calls for existing keys with INCR in durable Redis, and with an upsert in PostgreSQL.
func (s *suite) countersPerKey() error {
	s.restart([]string{redisDurable})
	servers, err := s.start([]string{postgres, redisDurable})
	if err != nil {
		return err
	}
	for _, name := range withEarlier(seqdDisk) {
		v, err := s.startNode(name)
		if err != nil {
			return err
		}
		defer v.stop()
		servers = append(servers, v)
	}
	loads, err := existingKeysLoad.prepareAll(servers)
	if err != nil {
		return err
	}
	if err := s.againstRedis("ExistingKeys", "counters per key", servers, loads); err != nil {
		return err
	}
	for _, v := range servers {
		err = errors.Join(err, checkCounters(v, counterTables[v.name], existingKeys+loads[v.name].calls.Load()))
	}
	return err
}

// againstRedis measures a workload in which every call is durable, with 32 clients, 256 clients and one client.
// PostgreSQL is measured only with 32 clients.
func (s *suite) againstRedis(bench, name string, servers []*server, loads map[string]*callLoad) error {
	for _, clients := range []int{32, 256, 1} {
		measured := slices.DeleteFunc(slices.Clone(servers), func(v *server) bool {
			return v.name == postgres && clients != 32
		})
		m, err := s.turns(fmt.Sprint(bench, clients), measured, func(v *server) (map[string]float64, error) {
			loads[v.name].clients = clients
			return s.measureDurableCalls(v, loads[v.name])
		})
		if err != nil {
			return err
		}
		s.rows = append(s.rows, durableRows(m, name, clients)...)
	}
	return nil
}

// measureDurableCalls is like measureCalls. For seqd, it also checks that every call has waited for a log entry.
func (s *suite) measureDurableCalls(v *server, l *callLoad) (figures map[string]float64, err error) {
	if v.name != seqdDisk {
		return s.measureCalls(v, l)
	}
	first := l.calls.Load()
	entries, err := countEntries(v, func() (err error) {
		figures, err = s.measureCalls(v, l)
		return err
	})
	if err != nil {
		return nil, err
	}
	// A client has one call in progress at a time, so an entry can hold at most one value for each client.
	calls := float64(l.calls.Load() - first)
	if calls > entries*float64(l.clients) {
		return nil, fmt.Errorf("%d clients received %g values, but only %g log entries were committed", l.clients, calls, entries)
	}
	figures[perEntryUnit] = calls / entries
	return figures, nil
}

// durableRows returns the rows for one measurement of againstRedis.
func durableRows(m samples, name string, clients int) []row {
	against := func(what, unit string) row {
		return compared(m, name+", "+what, unit, seqdDisk, redisDurable)
	}
	if clients == 1 {
		return []row{against("one client: values/s", rateUnit), against("one client: p99 µs", p99Unit)}
	}
	load := fmt.Sprintf("%d clients: ", clients)
	return []row{against(load+"values/s", rateUnit), against(load+"CPU µs per value", cpuUnit),
		{name: name + ", " + load + "values per log entry", figure: m.of(seqdDisk, perEntryUnit)}}
}

// statementTimeout compares clients that have a statement_timeout with clients that have none.
func (s *suite) statementTimeout() error {
	const with, without = "with statement_timeout", "no timeout"
	var servers []*server
	for _, x := range [][2]string{{with, "1min"}, {without, "0"}} {
		v, err := s.startNode(x[0], "--prelog-max", "0", "--set", "statement_timeout="+x[1])
		if err != nil {
			return err
		}
		defer v.stop()
		servers = append(servers, v)
	}
	m, err := s.turns("StatementTimeout32", servers, func(v *server) (map[string]float64, error) { return s.pgbench(v, 32, 1) })
	if err != nil {
		return err
	}
	s.rows = append(s.rows, compared(m, "every value committed, with statement_timeout: CPU µs per value", cpuUnit, with, without))
	return nil
}
