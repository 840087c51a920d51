package main

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"seqd/cmd/benchsuite/load"
	"seqd/cmd/e2e/harness/seqdserver"
)

const perEntryUnit = "values/entry"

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
	return startNodeIn(s.folder, name, args...)
}

// startNodeIn is like startNode, with the data in a subdirectory of parent.
func startNodeIn(parent, name string, args ...string) (*server, error) {
	dir, err := os.MkdirTemp(parent, "node")
	if err != nil {
		return nil, err
	}

	c, err := seqdserver.StartCluster(seqdserver.ClusterOptions{
		Nodes:   1,
		DataDir: dir,
		Args:    args,
		Binary:  binaryOf(name),
	})
	if err != nil {
		return nil, err
	}
	if err := execute(c.DSN(0), "CREATE SEQUENCE s"); err != nil {
		return nil, errors.Join(err, c.Close())
	}

	return &server{
		name:    name,
		addr:    c.Nodes[0].Addr(),
		pids:    []int{c.Nodes[0].PID()},
		stop:    func() { _ = c.Close() },
		entries: func() (int64, error) { return c.Committed(0) },
	}, nil
}

// countEntries runs f, and returns the number of Raft log entries that the server has committed meanwhile.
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

// alternateCounting is like alternate. For one of the servers, it also measures the values per log entry.
func (s *suite) alternateCounting(
	bench string, servers []*server, counted *server, open opener,
) (m samples, err error) {
	first := counted.received
	entries, err := countEntries(counted, func() (err error) {
		m, err = s.alternate(bench, servers, open)
		return err
	})
	if err == nil {
		s.record(m, bench, counted.name,
			map[string]float64{perEntryUnit: float64(counted.received-first) / max(entries, 1)})
	}

	return m, err
}

// everyValueCommitted compares a sequence that reserves no values in advance with INCR in durable Redis.
func (s *suite) everyValueCommitted() error {
	s.restart([]string{redisDurable})
	servers, err := s.start([]string{redisDurable})
	if err != nil {
		return err
	}

	for _, name := range withEarlier(seqdDisk) {
		v, err := s.startNode(name, "--prelog-max", "0")
		if err != nil {
			return err
		}
		defer v.stop()
		servers = append(servers, v)
	}

	if err := s.againstRedis("Committed", "every value committed", servers, preparedNextval); err != nil {
		return err
	}

	for _, v := range servers {
		err = errors.Join(err, checkCounters(v, "s", v.received))
	}

	return err
}

// These workloads choose keys at random. They differ in whether the keys exist at the start.
var (
	existingKeysLoad = keyLoad{
		existing: randomKeys,
		argument: randomKey,
		seqd:     nextKeyed,
		postgres: upsert,
		redis:    []string{"INCR"},
	}
	randomKeysLoad = keyLoad{argument: randomKey, seqd: nextKeyed, postgres: upsert, redis: []string{"INCR"}}
)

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

	if err := existingKeysLoad.prepare(servers); err != nil {
		return err
	}
	if err := s.againstRedis("ExistingKeys", "counters per key", servers, existingKeysLoad.calls); err != nil {
		return err
	}
	// PostgreSQL runs a pipeline as one transaction, so upserts of random keys would deadlock.
	if err := s.pipelinedKeys(without(servers, postgres)); err != nil {
		return err
	}

	return existingKeysLoad.check(servers)
}

// pipelinedKeys measures pipelines of calls for existing keys, each of which is chosen at random.
func (s *suite) pipelinedKeys(servers []*server) error {
	const clients, depth = 8, 100

	pipelines := workload(func(v *server) load.Workload {
		if v.name == redisDurable {
			return load.Redis{Addr: v.addr, Command: []string{"INCR"}, Argument: randomKey, Depth: depth, Varied: true}
		}
		call := load.Statement{SQL: nextKeyed, Argument: randomKey}
		return load.SQL{DSN: v.dsn(), Script: []load.Statement{call}, Depth: depth, Varied: true}
	})

	m, err := s.alternateDurable("PipelinedKeys100", servers, clients*depth, pipelines.from(clients))
	if err != nil {
		return err
	}

	s.rows = append(s.rows, durableRows(m, fmt.Sprintf("counters per key, pipelines of %d", depth), clients)...)
	return nil
}

// againstRedis measures a workload in which every call is durable, with 32 clients, 256 clients and one client.
// PostgreSQL is measured only with 32 clients.
func (s *suite) againstRedis(bench, name string, servers []*server, w workload) error {
	for _, clients := range []int{32, 256, 1} {
		if clients != 32 {
			servers = without(servers, postgres)
		}
		if s.skips(fmt.Sprint(bench, clients)) {
			continue
		}

		m, err := s.alternateDurable(fmt.Sprint(bench, clients), servers, clients, w.from(clients))
		if err != nil {
			return err
		}

		s.rows = append(s.rows, durableRows(m, name, clients)...)
	}

	return nil
}

// alternateDurable is like alternate. It also checks that every call to seqd has waited for a log entry. The
// clients have at most the given number of calls in progress.
func (s *suite) alternateDurable(bench string, servers []*server, calls int, open opener) (samples, error) {
	ours := servers[slices.IndexFunc(servers, func(v *server) bool { return v.name == seqdDisk })]
	m, err := s.alternateCounting(bench, servers, ours, open)

	// An entry can hold at most one value for each call in progress.
	if perEntry := m.of(seqdDisk, perEntryUnit); err == nil && perEntry > float64(calls) {
		err = fmt.Errorf("too few log entries were committed: %d calls received %g values per entry", calls, perEntry)
	}

	return m, err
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
