package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"seqd/cmd/benchsuite/load"
	"seqd/cmd/benchsuite/mock"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
)

// This file measures moderate loads on a disk and a network that each take a millisecond.

// The mocks' own overhead brings a sync and a round trip to about 1 ms.
const syncDelay, oneWayDelay = 900 * time.Microsecond, 430 * time.Microsecond

// onMockDisk runs a part with the mount point of a mock disk. It omits the part if it cannot mount one.
func (s *suite) onMockDisk(name string, run func(dir string) error) (err error) {
	if err := mock.CanMount(); err != nil {
		s.omit(fmt.Sprintf("Part %s is omitted, because it needs a mock disk (%v). Run it as root, on a machine that has /dev/fuse.", name, err))
		return nil
	}

	disk, err := mock.StartDisk(syncDelay)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disk.Close()) }()

	s.mockSyncTime = syncTime(disk.Dir)
	s.progress("a sync takes %s", s.mockSyncTime)
	return run(disk.Dir)
}

// compareLatency adds the rows for the latency of seqd, divided by that of another server.
func (s *suite) compareLatency(m samples, name, reference string) {
	s.rows = append(s.rows, compared(m, name+": p50 µs", p50Unit, seqdDisk, reference),
		compared(m, name+": p99 µs", p99Unit, seqdDisk, reference))
}

// realistic compares one node with PostgreSQL and Redis.
func (s *suite) realistic() error {
	return s.onMockDisk("realistic", func(dir string) error {
		servers, err := s.startSingles(dir)
		defer stopEach(servers)

		if err != nil {
			return err
		}

		s.progress("nextval, 100/s")

		// Redis has no equivalent of a reserved value.
		m, err := s.sideBySide("SlowNextval100", without(servers, redisDurable), 100, preparedNextval)
		if err != nil {
			return err
		}

		const plain, keyed = "1 ms disk, nextval, 100/s", "1 ms disk, keys, 2,000/s"
		s.compareLatency(m, plain, postgres)
		s.compare(m, plain+": % of calls over 1 ms", slowUnit)
		s.progress("keys, 2,000/s")

		if err := randomKeysLoad.prepare(servers); err != nil {
			return err
		}
		if m, err = s.alternateAtRate("SlowKeys2000", servers, 2000, randomKeysLoad.calls); err != nil {
			return err
		}

		s.compareLatency(m, keyed, redisDurable)
		s.compareLatency(m, keyed, postgres)
		return randomKeysLoad.check(servers)
	})
}

// startSingles starts seqd, PostgreSQL and Redis with their logs in dir. The caller must stop the servers that it
// returns, even after an error.
func (s *suite) startSingles(dir string) (servers []*server, err error) {
	for _, name := range withEarlier(seqdDisk) {
		v, err := startNodeIn(dir, name)
		if err != nil {
			return servers, err
		}
		servers = append(servers, v)
	}

	if v, err := s.startRedis(dir, redisDurable); err != nil {
		return servers, err
	} else if v != nil {
		servers = append(servers, v)
	}

	pg, err := pgserver.Start(pgserver.Options{Fsync: true, Settings: productionSettings})
	if err != nil {
		return servers, err
	}

	err = moveWAL(pg, filepath.Join(dir, "pg_wal"))
	v := postgresServer(pg)
	if err == nil {
		err = execute(v.dsn(), "CREATE SEQUENCE s")
	}

	return append(servers, v), err
}

// moveWAL restarts PostgreSQL with its write-ahead log in another directory. No call waits for its other files.
func moveWAL(pg *pgserver.Server, to string) error {
	if err := pg.Shutdown(); err != nil {
		return err
	}

	from := pg.Path("data/pg_wal")
	// mv keeps the owner across file systems.
	if out, err := exec.Command("mv", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot move PostgreSQL's WAL: %w: %s", err, out)
	}
	if err := os.Symlink(to, from); err != nil {
		return err
	}

	return pg.Restart()
}

// replicas is a running cluster of seqd or etcd.
type replicas struct {
	name   string
	addrs  []string // Client address of each node.
	pids   []int
	leader func() (int, error) // Waits for a leader, and returns its index.
	stop   func()
}

// node returns the cluster as a server whose clients connect to node i.
func (r *replicas) node(i, leader int) *server {
	return &server{name: r.name, addr: r.addrs[i], pids: slices.Concat(r.pids[leader:], r.pids[:leader])}
}

// replicated compares three nodes with three etcd nodes. The network delays traffic between nodes, but not
// from clients.
func (s *suite) replicated() error {
	return s.onMockDisk("replicated", func(dir string) error {
		network := &mock.Network{Delay: oneWayDelay}
		defer network.Close()

		trip, err := network.RoundTrip()
		if err != nil {
			return err
		}

		s.mockRoundTrip = trip.Round(10 * time.Microsecond).String()
		s.progress("a round trip takes %s", s.mockRoundTrip)
		var clusters []*replicas
		for _, name := range append(withEarlier(seqdDisk), etcd) {
			r, err := s.startReplicas(name, filepath.Join(dir, name), network)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			} else if r != nil {
				defer r.stop()
				clusters = append(clusters, r)
			}
		}

		return s.compareReplicas(clusters)
	})
}

// startReplicas starts the named cluster. It returns nil if the program is not installed.
func (s *suite) startReplicas(name, dir string, network *mock.Network) (*replicas, error) {
	if name == etcd {
		return s.startEtcd(dir, network)
	}

	c, _, err := startVoters(seqdserver.ClusterOptions{DataDir: dir, Binary: binaryOf(name), Advertise: network.To})
	if err != nil {
		return nil, err
	}

	r := &replicas{name: name, leader: c.Leader, stop: func() { _ = c.Close() }}
	for _, n := range c.Nodes {
		r.addrs, r.pids = append(r.addrs, n.Addr()), append(r.pids, n.PID())
	}

	return r, nil
}

func (s *suite) compareReplicas(clusters []*replicas) error {
	const name = "1 ms disk and network, three nodes, "
	var leaders, followers []*server
	for _, r := range clusters {
		at, err := r.leader()
		if err != nil {
			return err
		}
		leaders = append(leaders, r.node(at, at))
		followers = append(followers, r.node((at+1)%len(r.addrs), at))
	}

	if err := randomKeysLoad.prepare(without(leaders, etcd)); err != nil {
		return err
	}

	s.progress("keys, 500/s")
	m, err := s.alternateAtRate("ReplicatedKeys500", leaders, 500, randomKeysLoad.calls)
	if err != nil {
		return err
	}

	s.compareLatency(m, name+"keys, 500/s", etcd)
	for _, clients := range []int{1, 32} {
		keys := "keys, " + clientCount(clients)
		s.progress("%s", keys)
		m, err = s.alternate(fmt.Sprint("ReplicatedKeys", clients), leaders,
			workload(randomKeysLoad.calls).from(clients))
		if err != nil {
			return err
		}
		s.rows = append(s.rows, compared(m, name+keys+": values/s", rateUnit, seqdDisk, etcd))
		s.compareLatency(m, name+keys, etcd)
	}

	s.progress("nextval at a follower, 2,000/s")
	if m, err = s.alternateAtRate("ReplicatedFollower2000", followers, 2000, preparedNextval); err != nil {
		return err
	}

	s.compareLatency(m, name+"nextval at a follower, 2,000/s", etcd)
	if err := s.changesAtFollower(name, without(followers, etcd)); err != nil {
		return err
	}

	for i, r := range clusters {
		if at, err := r.leader(); err != nil || r.addrs[at] != leaders[i].addr {
			return errors.Join(err, fmt.Errorf(
				"the leader of %s has changed, so the results are invalid; repeat the run on a quiet machine", r.name))
		}
	}

	return randomKeysLoad.check(without(leaders, etcd))
}

// changesAtFollower measures the calls of one client that return only when its follower has applied them.
func (s *suite) changesAtFollower(name string, followers []*server) error {
	for _, v := range followers {
		if err := execute(v.dsn(), "CREATE SEQUENCE moved"); err != nil {
			return err
		}
	}

	for _, call := range []struct{ bench, row, sql string }{
		{"ReplicatedSetval", "setval at a follower", "SELECT setval('moved', 1)"},
		{
			"ReplicatedLease",
			"lease and release at a follower",
			"SELECT seqd.release('pool', number, token) FROM seqd.lease('pool', '1 minute')",
		},
	} {
		s.progress("%s", call.row)
		m, err := s.alternate(call.bench, followers, script(load.Prepared, load.Statement{SQL: call.sql}).from(1))
		if err != nil {
			return err
		}
		s.compareLatency(m, name+call.row, "")
	}

	return nil
}
