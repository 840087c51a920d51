package main

import (
	"fmt"
	"math/rand/v2"
	"time"

	"seqd/cmd/benchsuite/load"
)

// This file has the method of all comparisons. A comparison consists of rounds, each of which yields one result per
// server, and so one ratio. Within a round the servers share the machine evenly, so that a change in its speed affects
// all of them alike. The spread of the ratios gives the confidence interval.

// These are the units of the measurements.
const (
	rateUnit      = "values/s"
	cpuUnit       = "cpu-s/Mvalues"
	leaderCPUUnit = "leader-" + cpuUnit
	p50Unit       = "p50-µs"
	p99Unit       = "p99-µs"
	p999Unit      = "p99.9-µs"
	slowUnit      = "%-over-1ms"
	bytesUnit     = "KiB/conn"
	soonUnit      = "KiB/conn-soon"
)

const (
	// shortSlice is the mean length of a server's turn. If four servers take turns, each pauses for less than the
	// 300 ms after which seqd considers itself idle (see protocol/oneproc).
	shortSlice = 50 * time.Millisecond
	// pacedSlice is the length at a fixed rate. It is a little longer, because each slice starts with empty queues.
	pacedSlice = 75 * time.Millisecond
	// longSlice is the length for workloads in which a single step can take tens of milliseconds.
	longSlice = 250 * time.Millisecond
)

// tailSpans is how many times longer than usual a round takes if it measures a p99. A light load makes a few hundred
// calls in a usual round, so a single slow moment of the machine would decide the result.
const tailSpans = 5

// client runs a workload on one server. It keeps its connections between runs.
type client interface {
	// Run generates load for about the duration d, waits for the last replies, and adds the results to t.
	Run(d time.Duration, t *load.Tally) error
	Close()
}

// opener connects a client to a server.
type opener func(*server) (client, error)

// usage is the work of one server in one or more rounds.
type usage struct {
	load.Tally
	cpu, leaderCPU float64 // CPU time in seconds of all the server's processes, and of the first.
}

// charge runs f, and adds the CPU time that the server uses meanwhile.
func (u *usage) charge(v *server, f func() error) error {
	leader := cpu(v.pids[:1])
	others := cpu(v.pids[1:])
	err := f()
	leader = cpu(v.pids[:1]) - leader
	u.leaderCPU += leader
	u.cpu += leader + cpu(v.pids[1:]) - others
	return err
}

// figures returns the results by unit. All are 0 if no call was made.
func (u *usage) figures(v *server) map[string]float64 {
	perMillion := 0.0
	if u.Values > 0 {
		perMillion = 1e6 / float64(u.Values)
	}

	f := map[string]float64{rateUnit: float64(u.Values) / u.Elapsed.Seconds(), cpuUnit: u.cpu * perMillion}
	if len(v.pids) > 1 {
		f[leaderCPUUnit] = u.leaderCPU * perMillion
	}
	if len(u.Latencies) > 0 || u.Values == 0 { // Not every client records latencies.
		f[p50Unit], f[p99Unit] = u.Quantile(0.5).Seconds()*1e6, u.Quantile(0.99).Seconds()*1e6
		f[p999Unit] = u.Quantile(0.999).Seconds() * 1e6
		f[slowUnit] = 100 * u.ShareOver(time.Millisecond)
	}

	return f
}

// inRounds runs a warm-up and then the rounds, and records their results. The function run must put the servers under
// load for the given time, and add the work of servers[i] to used[i].
func (s *suite) inRounds(
	bench string, servers []*server, warmUp, span time.Duration, run func(d time.Duration, used []usage) error,
) (samples, error) {
	m := samples{}
	used := make([]usage, len(servers))
	total := make([]usage, len(servers))
	for round := -1; round < s.rounds; round++ {
		if s.stopped.Load() {
			return nil, errStopped
		}

		d := span
		if round < 0 {
			d = warmUp
		}
		if err := run(d, used); err != nil {
			return nil, fmt.Errorf("%s: %w", bench, err)
		}

		for i, v := range servers {
			u := &used[i]
			v.received += u.Values

			if round >= 0 {
				s.record(m, bench, v.name, u.figures(v))
				total[i].Add(&u.Tally)
				total[i].cpu += u.cpu
				total[i].leaderCPU += u.leaderCPU
			}

			u.Reset()
			u.cpu = 0
			u.leaderCPU = 0
		}
	}

	for i, v := range servers {
		for unit, figure := range total[i].figures(v) {
			m.setOverall(v.name, unit, figure)
		}
	}

	return m, nil
}

// slice is one turn of a server.
type slice struct {
	server int // Index of the server.
	length time.Duration
}

// schedule returns the slices of one round, in which each server runs for about span in total. All servers get slices
// of the same lengths. The lengths vary, so that no periodic work always falls into the same server's turn. The order
// is random, but repeats within the round, so that no server pauses for long.
func schedule(random *rand.Rand, servers int, span, mean time.Duration) (slices []slice) {
	order := random.Perm(servers)
	turns := max(1, (span+mean/2)/mean)
	for range turns {
		length := time.Duration(float64(span/turns) * (0.75 + random.Float64()/2))
		for _, i := range order {
			slices = append(slices, slice{i, length})
		}
	}

	return slices
}

// alternate compares servers under full load. They take turns in short slices.
func (s *suite) alternate(bench string, servers []*server, open opener) (samples, error) {
	return s.alternateEvery(shortSlice, bench, servers, open)
}

// alternateEvery is like alternate, with slices of the given mean length.
func (s *suite) alternateEvery(mean time.Duration, bench string, servers []*server, open opener) (samples, error) {
	return s.alternateFor(s.span, mean, bench, servers, open)
}

// alternateFor is like alternateEvery, with rounds in which each server runs for about span.
func (s *suite) alternateFor(span, mean time.Duration, bench string, servers []*server, open opener) (samples, error) {
	var clients []client
	for _, v := range servers {
		c, err := open(v)
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", bench, v.name, err)
		}
		defer c.Close()
		clients = append(clients, c)
	}

	random := rand.New(rand.NewPCG(rand.Uint64(), 0))
	return s.inRounds(bench, servers, s.span, span, func(d time.Duration, used []usage) error {
		for _, turn := range schedule(random, len(servers), d, mean) {
			v := servers[turn.server]
			u := &used[turn.server]
			if err := u.charge(v, func() error { return clients[turn.server].Run(turn.length, &u.Tally) }); err != nil {
				return fmt.Errorf("%s: %w", v.name, err)
			}
		}
		return nil
	})
}

// inTurn is like alternate, for the shared servers with the given names.
func (s *suite) inTurn(bench string, names []string, open opener) (samples, error) {
	servers, err := s.start(names)
	if err != nil {
		return nil, err
	}
	return s.alternate(bench, servers, open)
}

// pacedClients is the number of connections for a fixed rate.
const pacedClients = 32

// paced is a client whose calls arrive at random times, at a fixed mean rate.
type paced struct {
	*load.Pool
	perSecond float64
}

func (p paced) Run(d time.Duration, t *load.Tally) error {
	return load.RunAtRate([]*load.Pool{p.Pool}, p.perSecond, d, []*load.Tally{t})
}

// alternateAtRate compares the latency of servers at a fixed rate. They take turns, because together they could
// saturate a small machine. It adds a note if one server alone comes close to that.
func (s *suite) alternateAtRate(bench string, servers []*server, perSecond float64, w workload) (samples, error) {
	m, err := s.alternateFor(tailSpans*s.span, pacedSlice, bench, servers, func(v *server) (client, error) {
		p, err := load.Open(w(v), pacedClients)
		return paced{p, perSecond}, err
	})
	for _, v := range servers {
		if cores := m.of(v.name, cpuUnit) / 1e6 * perSecond; cores > float64(machine.CPUs)/2 {
			s.notes = append(s.notes,
				fmt.Sprintf("In %s, %s needed %.1f of %d CPUs, so its latency includes waits for a CPU.",
					bench, v.name, cores, machine.CPUs))
		}
	}

	return m, err
}

// sideBySide compares the latency of servers in steady, light use. They run at the same time instead of taking turns,
// because seqd sizes its reservations by the rate that it sees. There are so few calls that the rounds are four times
// as long as those of alternateAtRate.
func (s *suite) sideBySide(bench string, servers []*server, perSecond float64, w workload) (samples, error) {
	const warmUp = 5 * time.Second // seqd needs a few seconds to recognize steady use.
	var pools []*load.Pool
	for _, v := range servers {
		p, err := load.Open(w(v), pacedClients)
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", bench, v.name, err)
		}
		defer p.Close()
		pools = append(pools, p)
	}

	return s.inRounds(bench, servers, warmUp, 4*tailSpans*s.span, func(d time.Duration, used []usage) error {
		tallies := make([]*load.Tally, len(servers))
		run := func() error { return load.RunAtRate(pools, perSecond, d, tallies) }
		for i, v := range servers {
			tallies[i] = &used[i].Tally
			inner := run
			run = func() error { return used[i].charge(v, inner) }
		}
		return run()
	})
}

// oncePerRound compares servers with a measurement that cannot be divided into slices, such as a failover.
func (s *suite) oncePerRound(
	bench string, servers []*server, measure func(*server) (map[string]float64, error),
) (samples, error) {
	m := samples{}
	for range s.rounds {
		for _, i := range rand.Perm(len(servers)) {
			if s.stopped.Load() {
				return nil, errStopped
			}
			figures, err := measure(servers[i])
			if err != nil {
				return nil, fmt.Errorf("%s: %w", servers[i].name, err)
			}
			s.record(m, bench, servers[i].name, figures)
		}
	}

	return m, nil
}

// runFor puts one server under load, without recording a measurement.
func runFor(d time.Duration, v *server, open opener) (*load.Tally, error) {
	c, err := open(v)
	if err != nil {
		return nil, err
	}
	defer c.Close()

	t := &load.Tally{}
	err = c.Run(d, t)
	v.received += t.Values
	return t, err
}
