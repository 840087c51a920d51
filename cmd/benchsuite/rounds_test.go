package main

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"seqd/cmd/benchsuite/load"
)

// fakeServer returns a server without a process.
func fakeServer(name string) *server { return &server{name: name, pids: []int{-1}} }

// fakeClient simulates calls without taking any time. The function returns the latency of all calls in a slice.
type fakeClient func() time.Duration

func (fakeClient) Close() {}

func (f fakeClient) Run(d time.Duration, t *load.Tally) error {
	latency := f()
	t.Add(&load.Tally{Values: int64(d / latency), Elapsed: d / latency * latency, Latencies: []time.Duration{latency}})
	return nil
}

func TestKnownInterval(t *testing.T) {
	m := samples{}
	for i, ratio := range []float64{1, 4, 2, 2, 1, 4} {
		if m.ratio(seqdDisk, before, rateUnit).Bounded() {
			t.Errorf("%d rounds have an interval", i)
		}
		speed := float64(10 * (i + 1)) // The machine's speed cancels out.
		m.add(seqdDisk, rateUnit, ratio*speed)
		m.add(before, rateUnit, speed)
	}

	// With six rounds, the 95% interval extends from the smallest ratio to the largest.
	if got, want := formatRatio(m.ratio(seqdDisk, before, rateUnit)), "2.000 (1.000–4.000)"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestResolution simulates a machine whose speed drifts by tens of percent, and varies by 5% between slices.
func TestResolution(t *testing.T) {
	const runs = 400
	random := rand.New(rand.NewPCG(1, 2))
	covered := 0
	resolved := 0
	for range runs {
		m := samples{}
		drift := 0.0
		names := []string{seqdDisk, before, "faster"}
		speeds := []float64{1, 1, 1.05}
		for range 12 {
			var work, elapsed [3]float64
			for _, turn := range schedule(random, len(names), 500*time.Millisecond, shortSlice) {
				drift += 0.02 * random.NormFloat64()
				work[turn.server] += turn.length.Seconds() * speeds[turn.server] *
					math.Exp(drift+0.05*random.NormFloat64())
				elapsed[turn.server] += turn.length.Seconds()
			}

			for i, name := range names {
				m.add(name, rateUnit, work[i]/elapsed[i])
			}
		}

		if v := m.ratio(seqdDisk, before, rateUnit); v.Low <= 1 && 1 <= v.High {
			covered++
		}
		if m.ratio("faster", before, rateUnit).Low > 1 {
			resolved++
		}
	}

	if covered < runs*92/100 || covered > runs*99/100 || resolved < runs*95/100 {
		t.Errorf("in %d runs, the interval covered equal servers %d times, and resolved 5%% %d times",
			runs, covered, resolved)
	}
}

func TestSchedule(t *testing.T) {
	const servers, turns = 3, 10
	random := rand.New(rand.NewPCG(1, 2))
	firsts := map[int]bool{}
	lengths := map[time.Duration]bool{}
	for range 20 {
		round := schedule(random, servers, turns*shortSlice, shortSlice)
		if len(round) != servers*turns {
			t.Fatalf("a round has %d slices", len(round))
		}

		order := []int{round[0].server, round[1].server, round[2].server}
		for i, turn := range round {
			if turn.server != order[i%servers] || turn.length != round[i-i%servers].length ||
				(turn.length-shortSlice).Abs() > shortSlice/4 {
				t.Fatalf("slice %d is wrong: %v", i, round)
			}
			lengths[turn.length] = true
		}

		firsts[order[0]] = true
		slices.Sort(order)
		if !slices.Equal(order, []int{0, 1, 2}) {
			t.Fatalf("a server has no turn: %v", round)
		}
	}

	if len(firsts) != servers || len(lengths) < turns {
		t.Errorf("%d servers have run first, and the slices have %d lengths", len(firsts), len(lengths))
	}

	round := schedule(random, servers, time.Millisecond, longSlice)
	if len(round) != servers || round[0].length > 2*time.Millisecond {
		t.Errorf("a round that is shorter than a slice is %v", round)
	}
}

// TestOverallFigures checks that the figures exclude the warm-up, and that a percentile covers all rounds.
func TestOverallFigures(t *testing.T) {
	latencies := []time.Duration{9000, 100, 100, 2000, 100} // One slice each, in µs.
	s := &suite{rounds: 4, span: shortSlice}
	m, err := s.alternate("Test", []*server{fakeServer(seqdDisk)}, func(*server) (client, error) {
		return fakeClient(func() (d time.Duration) {
			d = latencies[0] * time.Microsecond
			latencies = latencies[1:]
			return d
		}), nil
	})
	if err != nil || len(s.lines) != 4 || m.of(seqdDisk, p50Unit) != 100 ||
		m.of(seqdDisk, p99Unit) != 2000 || m.of(seqdDisk, slowUnit) != 25 {
		t.Errorf("got %v, %v", m, err)
	}
}

// TestRareSlowCalls checks that the p99.9 shows slow calls that are too rare for the p99.
func TestRareSlowCalls(t *testing.T) {
	var u usage
	u.Latencies = append(slices.Repeat([]time.Duration{time.Microsecond}, 199), time.Millisecond)

	if f := u.figures(fakeServer(seqdDisk)); f[p99Unit] != 1 || f[p999Unit] != 1000 {
		t.Errorf("got %v", f)
	}
}
