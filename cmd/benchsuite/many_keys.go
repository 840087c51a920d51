package main

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	manyKeys = 10_000_000

	withKeys    = "10M keys"
	withoutKeys = "one key"

	pauseUnit   = "pause-s"
	restartUnit = "restart-s"
	perKeyUnit  = "B/key"

	// settleTime is how long a server is left idle before its memory is measured.
	settleTime = 10 * time.Second
	// catchUpTimeout is how long a restarted node can take to apply the Raft log.
	catchUpTimeout = 5 * time.Minute
)

// manyKeys compares a cluster that has ten million keys with a cluster that has one.
func (s *suite) manyKeys() error {
	clusters := map[string]keyCluster{}
	for _, name := range []string{withKeys, withoutKeys} {
		c, err := s.startKeyCluster(strings.ReplaceAll(name, " ", "-"))
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }()
		clusters[name] = c
	}

	if err := s.keyMemory(clusters[withKeys]); err != nil {
		return fmt.Errorf("%w\n%s", err, clusters[withKeys].Tail())
	}

	s.progress("failovers")
	m, err := s.oncePerRound("KeysFailover", []*server{
		{name: withKeys}, {name: withoutKeys},
	}, func(v *server) (map[string]float64, error) {
		return clusters[v.name].failover()
	})
	if err != nil {
		return err
	}

	// The new leader waits for the rest of the old leader's lease. That time varies with the moment of the kill, so
	// equal clusters have different medians.
	s.rows = append(s.rows,
		compared(m, "10M keys: pause after the leader is killed, s", pauseUnit, withKeys, withoutKeys),
		compared(m, "10M keys: restart of the killed node, s", restartUnit, withKeys, withoutKeys))
	return checkCounters(clusters[withKeys].node(0), "sequence_keys WHERE key <> '"+probeKey+"'", manyKeys)
}

// keyMemory creates the keys. It measures their memory, and the effect of a snapshot on a plain sequence.
func (s *suite) keyMemory(c keyCluster) error {
	at, err := c.Leader()
	if err != nil {
		return err
	}

	leader := c.node(at)
	empty := memory(leader.pids)
	began := time.Now()
	if err := s.createKeys(leader); err != nil {
		return err
	}

	rate := manyKeys / time.Since(began).Seconds()
	s.progress("created %d keys in %s", manyKeys, time.Since(began).Round(time.Second))

	perKey := func(v *server) float64 {
		time.Sleep(settleTime)
		return (memory(v.pids) - empty) / manyKeys
	}

	loaded := perKey(leader)
	s.progress("%.1f bytes per key", loaded)

	calm, pause, took, err := s.pauseOfSnapshot(leader)
	if err != nil {
		return err
	}

	s.progress("the snapshot took %.1f s, and the slowest nextval %.0f ms", took, pause)
	follower := (at + 1) % len(c.Nodes)
	if err := c.Kill9(follower); err != nil {
		return err
	}

	began = time.Now()
	if err := c.rejoin(follower); err != nil {
		return err
	}

	restart := time.Since(began).Seconds()
	restarted := perKey(c.node(follower))
	s.progress("a follower restarted in %.1f s, and uses %.1f bytes per key", restart, restarted)

	inRedis, err := s.redisKeyMemory()
	if err != nil {
		return err
	}

	s.record(samples{}, "ManyKeys", seqdDisk, map[string]float64{
		rateUnit: rate, perKeyUnit: loaded, restartUnit: restart,
		perKeyUnit + "-restarted": restarted, "pause-ms": pause, "calm-ms": calm, "snapshot-s": took,
	})
	others := map[string]float64{}
	if inRedis > 0 {
		others[redis] = inRedis
	}

	s.rows = append(s.rows,
		row{name: "10M keys: bytes per key, leader that created the keys", figure: loaded, others: others},
		row{name: "10M keys: bytes per key, restarted follower", figure: restarted},
		row{name: "10M keys: keys created per second", figure: rate},
		row{name: "10M keys: duration of a snapshot, s", figure: took},
		row{
			name:          "10M keys: slowest plain nextval during a snapshot, ms",
			figure:        pause,
			toReference:   quotient(pause, calm),
			referenceName: "no snapshot",
		},
		row{name: "10M keys: first restart of a follower, s", figure: restart})

	return nil
}

// createKeys allocates one value from each key.
func (s *suite) createKeys(v *server) error {
	const clients = 8
	errs := make([]error, clients)
	var wg sync.WaitGroup
	for i := range int64(clients) {
		wg.Go(func() {
			c, err := dialSQL(v.dsn(), nextKeyedArray)
			errs[i] = err
			if err != nil {
				return
			}
			defer c.close()

			for first := i * perArray; first < manyKeys && errs[i] == nil; first += clients * perArray {
				errs[i] = c.call(appendKeyArray(nil, first))
				if s.stopped.Load() {
					errs[i] = errStopped
				}
			}
		})
	}

	wg.Wait()
	return errors.Join(errs...)
}

// redisKeyMemory returns the bytes per key that Redis needs for the same keys, or 0 if Redis is not installed.
func (s *suite) redisKeyMemory() (float64, error) {
	s.restart([]string{redis})
	defer s.restart([]string{redis})

	servers, err := s.start([]string{redis})
	if err != nil || len(servers) == 0 {
		return 0, err
	}

	empty := memory(servers[0].pids)
	if err := loadRedisKeys(servers[0], manyKeys); err != nil {
		return 0, err
	}

	time.Sleep(settleTime) // Redis frees its previous hash table gradually.
	return (memory(servers[0].pids) - empty) / manyKeys, nil
}

// probeKey is the key that detects the end of a failover.
const probeKey = "probe"

// failover kills the leader, and measures the time until a keyed call through another node succeeds. It then
// restarts the killed node, and measures the time until that node has caught up.
func (c keyCluster) failover() (map[string]float64, error) {
	at, err := c.Leader()
	if err != nil {
		return nil, err
	}

	client, err := dialSQL(c.DSN((at+1)%len(c.Nodes)), nextKeyed)
	if err != nil {
		return nil, err
	}
	defer client.close()

	if err := client.call([]byte(probeKey)); err != nil {
		return nil, err
	}

	began := time.Now()
	if err := c.Kill9(at); err != nil {
		return nil, err
	}

	// A call that was sent to the killed leader fails, because its outcome is unknown.
	for err = client.call([]byte(probeKey)); err != nil; err = client.call([]byte(probeKey)) {
		if time.Since(began) > callTimeout {
			return nil, fmt.Errorf("no keyed call succeeded after the leader was killed: %w", err)
		}
		time.Sleep(5 * time.Millisecond)
	}

	pause := time.Since(began)
	if err := c.rejoin(at); err != nil {
		return nil, err
	}

	return map[string]float64{pauseUnit: pause.Seconds(), restartUnit: (time.Since(began) - pause).Seconds()}, nil
}

// rejoin restarts a node, and waits until it has applied the Raft log.
func (c keyCluster) rejoin(i int) error {
	if err := c.Restart(i); err != nil {
		return err
	}

	// The node rejects connections with 57P03 (cannot_connect_now) until it has caught up.
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		err := c.AwaitApplied()
		e, ok := errors.AsType[*pgconn.PgError](err)
		if !ok || e.Code != "57P03" || time.Since(began) > catchUpTimeout {
			return err
		}
	}
}
