package main

import (
	"crypto/sha1"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"

	"seqd/cmd/benchsuite/load"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/seqd/tools/bench/drive"
)

const (
	kindClients = 32

	timeOrdered = "time-ordered"
	shuffled    = "shuffled"
)

// keys measures counters per key and idempotent requests.
func (s *suite) keys() error {
	// Both builds of seqd must start in the same state, and later parts must not inherit the keys.
	s.restart([]string{seqdDisk, before})
	defer s.restart([]string{seqdDisk, before, postgres, redisDurable})

	for _, l := range keyLoads {
		if s.skips(l.bench) {
			continue
		}
		s.progress("%s", l.row)
		if err := s.keyed(l); err != nil {
			return fmt.Errorf("%s: %w", l.row, err)
		}
	}

	return nil
}

// kinds compares time-ordered and shuffled sequences with a plain one.
func (s *suite) kinds() error {
	s.restart([]string{seqdDisk, before})
	defer s.restart([]string{seqdDisk})

	servers, err := s.start([]string{seqdDisk, before})
	if err != nil {
		return err
	}

	err = execute(servers[0].dsn(),
		`CREATE SEQUENCE events; SECURITY LABEL FOR seqd ON SEQUENCE events IS 'values=time';
		CREATE SEQUENCE orders MINVALUE 100000000000 MAXVALUE 999999999999;
		SECURITY LABEL FOR seqd ON SEQUENCE orders IS 'values=shuffled'`)
	if err != nil {
		return err
	}

	sequences := map[string]string{seqdDisk: "s", before: "s", timeOrdered: "events", shuffled: "orders"}
	for _, name := range []string{timeOrdered, shuffled} {
		servers = append(servers, &server{
			name:      name,
			addr:      servers[0].addr,
			pids:      servers[0].pids,
			unordered: name == shuffled,
		})
	}

	for _, l := range []struct {
		bench, row string
		load       drive.Load
	}{
		{"Kinds32", "32 clients", leanPrepared},
		{"KindsPipelined", "pipelines of 100", leanPipelines},
	} {
		s.progress("plain, time-ordered and shuffled, %s", l.row)
		m, err := s.alternate(l.bench, servers, func(v *server) (client, error) {
			l.load.Sequence = sequences[v.name]
			return driven(l.load)(v)
		})
		if err != nil {
			return err
		}

		for _, k := range [][2]string{{"plain", seqdDisk}, {timeOrdered, timeOrdered}, {shuffled, shuffled}} {
			s.rows = append(s.rows, compared(m, k[0]+", "+l.row+": values/s", rateUnit, k[1], seqdDisk),
				compared(m, k[0]+", "+l.row+": CPU µs per value", cpuUnit, k[1], seqdDisk))
		}
	}

	return nil
}

// keyLoad is a workload of keyed calls, with its equivalents for PostgreSQL and Redis.
type keyLoad struct {
	bench, row string
	existing   int64 // Number of keys that are created in advance.
	argument   load.Argument
	seqd       string
	postgres   string
	redis      []string // The command, without its last word.
}

const (
	nextPlain = "SELECT nextval('s')"
	nextKeyed = "SELECT nextval('keyed', $1)"
	upsert    = "INSERT INTO counters VALUES ($1, 1) ON CONFLICT (key) DO UPDATE SET last_value = counters.last_value + 1 RETURNING last_value"

	// requestScript is an idempotent request in Redis. KEYS[1] is the counter, and KEYS[2] is the request ID.
	requestScript = `local v = redis.call('GET', KEYS[2])
		if v then return tonumber(v) end
		v = redis.call('INCR', KEYS[1]) redis.call('SET', KEYS[2], v) return v`
)

var keyLoads = []keyLoad{
	{
		bench: "NewKeys32", row: "new keys", argument: newKey,
		seqd: nextKeyed, postgres: upsert, redis: []string{"INCR"},
	},
	{
		bench: "HotKey32", row: "one hot key", existing: 1,
		argument: oneKey,
		seqd:     nextKeyed, redis: []string{"INCR"},
		postgres: "UPDATE counters SET last_value = last_value + 1 WHERE key = $1 RETURNING last_value",
	},
	{
		bench: "Requests32", row: "requests on one key", existing: 1, argument: newKey,
		seqd: fmt.Sprintf("SELECT nextval('keyed', '%d', $1)", firstKey),
		postgres: fmt.Sprintf(`WITH c AS (UPDATE counters SET last_value = last_value + 1 WHERE key = '%d' RETURNING last_value)
			INSERT INTO requests SELECT $1, last_value FROM c RETURNING value`, firstKey),
		redis: []string{"EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(requestScript))), "2", "counter"},
	},
}

// keyed measures one keyLoad. Afterward, it checks that the counters have advanced by exactly the number of calls.
func (s *suite) keyed(l keyLoad) error {
	s.restart([]string{redisDurable})
	servers, err := s.start([]string{seqdDisk, postgres, before, redisDurable})
	if err != nil {
		return err
	}
	if err := l.prepare(servers); err != nil {
		return err
	}

	m, err := s.alternate(l.bench, servers, workload(l.calls).from(kindClients))
	if err != nil {
		return err
	}
	if err := l.check(without(servers, redisDurable)); err != nil { // Redis stores request IDs among its counters.
		return err
	}

	s.rows = append(s.rows, compared(m, l.row+": values/s", rateUnit, seqdDisk, redisDurable),
		compared(m, l.row+": CPU µs per value", cpuUnit, seqdDisk, redisDurable))
	return nil
}

// counterTables names the table in which each SQL server keeps the counters of a keyLoad.
var counterTables = map[string]string{seqdDisk: "sequence_keys", before: "sequence_keys", postgres: "counters"}

// calls is the workload.
func (l *keyLoad) calls(v *server) load.Workload {
	switch v.name {
	case etcd:
		return load.Etcd{Addr: v.addr, Key: l.argument}
	case redisDurable:
		return load.Redis{Addr: v.addr, Command: l.redis, Argument: l.argument}
	case postgres:
		return script(load.Prepared, load.Statement{SQL: l.postgres, Argument: l.argument})(v)
	}

	return script(load.Prepared, load.Statement{SQL: l.seqd, Argument: l.argument})(v)
}

// check returns an error unless the counters have advanced by exactly the number of calls since prepare.
func (l *keyLoad) check(servers []*server) (err error) {
	for _, v := range servers {
		err = errors.Join(err, checkCounters(v, counterTables[v.name], l.existing+v.received))
	}
	return err
}

// prepare replaces the keys of the servers with those that the workload needs.
func (l *keyLoad) prepare(servers []*server) error {
	for _, v := range servers {
		if err := l.createKeys(v); err != nil {
			return fmt.Errorf("%s: %w", v.name, err)
		}
		v.received = 0
	}

	return nil
}

func (l *keyLoad) createKeys(v *server) (err error) {
	keys := fmt.Sprintf("n::text, 1 FROM generate_series(%d, %d) n", firstKey, firstKey+l.existing-1)
	switch v.name {
	case seqdDisk, before:
		err = execute(v.dsn(),
			"CREATE EXTENSION IF NOT EXISTS seqd_keys; DROP SEQUENCE IF EXISTS keyed; CREATE SEQUENCE keyed")
		if err == nil {
			err = execute(v.dsn(), "INSERT INTO sequence_keys SELECT 'keyed'::regclass, "+keys)
		}
		return err
	case postgres:
		return execute(v.dsn(), `DROP TABLE IF EXISTS counters, requests;
			CREATE TABLE counters (key text COLLATE "C" PRIMARY KEY, last_value bigint);
			CREATE TABLE requests (request text COLLATE "C" PRIMARY KEY, value bigint);
			INSERT INTO counters SELECT `+keys)
	}

	c, err := dialRedis(v.addr, "EVAL", requestScript, "2", "counter") // Redis caches the script for EVALSHA.
	if err != nil {
		return err
	}
	defer c.close()

	return errors.Join(c.call([]byte("first")), loadRedisKeys(v, l.existing))
}

// checkCounters returns an error unless the counters in a table add up to the given number. For Redis, it ignores
// the table and adds up the keys.
func checkCounters(v *server, table string, want int64) (err error) {
	var sum string
	if v.name == redisDurable {
		sum, err = sumRedisKeys(v)
	} else {
		sum, err = ask(v.dsn(), "SELECT sum(last_value) FROM "+table)
	}

	if err == nil && sum != strconv.FormatInt(want, 10) {
		err = fmt.Errorf("the counters of %s add up to %s, but %d values were allocated", v.name, sum, want)
	}

	return err
}

// keyCluster is a cluster of three nodes with the plain sequence "s", and the sequence "keyed" for keys.
type keyCluster struct{ *seqdserver.Cluster }

func (s *suite) startKeyCluster(name string) (keyCluster, error) {
	c, err := seqdserver.StartVoters(seqdserver.ClusterOptions{
		Nodes:   3,
		DataDir: filepath.Join(s.folder, name),
		Args:    []string{"--key-memory", "1GiB"},
	})
	if err != nil {
		return keyCluster{}, err
	}
	if err := execute(c.DSN(0), "CREATE EXTENSION seqd_keys; CREATE SEQUENCE s; CREATE SEQUENCE keyed"); err != nil {
		return keyCluster{}, errors.Join(err, c.Close())
	}

	return keyCluster{c}, nil
}

// node returns one node as a server.
func (c keyCluster) node(i int) *server {
	return &server{name: seqdDisk, addr: c.Nodes[i].Addr(), pids: []int{c.Nodes[i].PID()}}
}

const nextKeyedArray = "SELECT nextvals('keyed', $1)"

// keyArrays measures nextvals on three nodes. The calls cycle through a million keys, which the first calls create.
func (s *suite) keyArrays() error {
	const arrays = 1000
	c, err := s.startKeyCluster("arrays")
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()

	at, err := c.Leader()
	if err != nil {
		return err
	}

	leader := c.node(at)
	calls := load.SQL{
		DSN:   leader.dsn(),
		Batch: perArray,
		Script: []load.Statement{{
			SQL:      nextKeyedArray,
			Argument: func(b []byte, c load.Call) []byte { return appendKeyArray(b, c.Number%arrays*perArray) },
		}},
	}

	m, err := s.alternateEvery(s.span, "KeyArrays32", []*server{leader}, func(*server) (client, error) {
		return load.Open(calls, kindClients)
	})
	if err != nil {
		return err
	}
	if err := checkCounters(leader, "sequence_keys", leader.received); err != nil {
		return err
	}

	const name = "arrays of 1,000 keys, three nodes: "
	s.rows = append(s.rows,
		row{name: name + "values/s", figure: m.of(seqdDisk, rateUnit)},
		row{name: name + "leader CPU µs per value", figure: m.of(seqdDisk, cpuUnit)})

	return nil
}
