package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"seqd/cmd/e2e/harness/memorylimit"
	"seqd/cmd/e2e/harness/memoryload"
	"seqd/cmd/e2e/harness/seqdserver"
)

// pressureLimit is the server's memory limit in bytes, as in seqd's Kubernetes manifest.
const pressureLimit = 1 << 30

// memoryPressure measures the latency of nextval while other sessions try to exhaust the server's memory. Each
// measurement needs a new server and several seconds to reach the limit, so there are at most three.
func (s *suite) memoryPressure() error {
	m := samples{}
	for round := range min(s.rounds, 3) {
		if s.stopped.Load() {
			return errStopped
		}
		p99, err := s.underMemoryLoad(round)
		if err != nil {
			return err
		}
		s.record(m, "BesideMemory", seqdDisk, map[string]float64{p99Unit: float64(p99) / float64(time.Microsecond)})
	}

	s.compare(m, "p99 µs of a light client, while 50 sessions exhaust a 1 GiB limit", p99Unit)
	return nil
}

// underMemoryLoad runs the load on a new server, and returns the 99th percentile of the latency of nextval.
func (s *suite) underMemoryLoad(round int) (p99 time.Duration, err error) {
	v, err := memorylimit.Start(pressureLimit, seqdserver.Options{DataDir: filepath.Join(s.folder, fmt.Sprint("memory", round))})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, v.Close()) }()

	if v.NoCgroup != nil && round == 0 {
		s.notes = append(s.notes, "A watchdog enforced the memory limit of 1 GiB, because no cgroup could be created.")
	}

	r, err := memoryload.Run(context.Background(), memoryload.Options{
		Addr: v.Addr(), Connections: 50, Duration: max(s.span, 10*time.Second), MinShortages: 20, Seed: uint64(round + 1),
	})
	if err := errors.Join(err, r.BystanderErr); err != nil {
		return 0, fmt.Errorf("%w\n%s", err, v.Tail())
	}
	if len(r.Unexpected) > 0 {
		return 0, fmt.Errorf("unexpected errors: %s", strings.Join(r.Unexpected, "; "))
	}

	s.progress("peak %d MiB, %d requests rejected, %d sessions terminated, p99 %v, max %v", v.Peak()>>20, r.Rejected, r.Terminated, r.P99, r.Max)
	return r.P99, nil
}
