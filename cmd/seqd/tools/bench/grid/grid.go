// Package grid expands the values of the benchmark's parameters, from flags or from a preset, into the list of
// workloads to measure. It also estimates the duration of the run.
package grid

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"seqd/cmd/seqd/tools/bench/decide"
	"seqd/cmd/seqd/tools/bench/result"
)

// Axes lists the values of each benchmark parameter. Every combination is measured.
type Axes struct {
	Cache    []int64
	Clients  []int
	Protocol []string
	Depth    []int // applies only to the pipelined protocol
	Batch    []int
	Session  []string // "long", "reconnect:N" or "discard:N"
	Prelog   []uint64 // values of --prelog-max for servers that the benchmark starts; empty means seqd's default
	Nodes    []int    // cluster sizes for servers that the benchmark starts
	Insert   bool     // whether all workloads insert rows
}

// Default is the name of the default preset.
const Default = "default"

// presets are predefined sets of parameter values, each of which answers a common tuning question.
var presets = map[string]Axes{
	// The benefit and cost of CACHE, with one client and with several.
	Default: {Cache: []int64{1, 10, 100}, Clients: []int{1, 8}, Protocol: []string{result.Prepared},
		Session: []string{"long", "reconnect:100"}},
	// A wide range of CACHE settings, with a fixed number of clients.
	"cache": {Cache: []int64{1, 2, 5, 10, 20, 50, 100, 200, 500, 1000}, Clients: []int{8},
		Protocol: []string{result.Prepared}, Session: []string{"long", "reconnect:100"}},
	// Scaling with the number of clients, for each protocol.
	"clients": {Cache: []int64{1}, Clients: []int{1, 2, 4, 8, 16, 32, 64},
		Protocol: []string{result.Simple, result.Prepared, result.Pipelined}, Session: []string{"long"}},
	// Values lost with a connection pooler and with short-lived sessions.
	"pooler": {Cache: []int64{1, 10, 100, 1000}, Clients: []int{8}, Protocol: []string{result.Prepared},
		Session: []string{"long", "reconnect:10", "discard:10", "discard:100"}},
	// The cost of three nodes compared with one.
	"cluster": {Cache: []int64{1, 100}, Clients: []int{1, 9}, Protocol: []string{result.Prepared, result.Pipelined},
		Session: []string{"long"}, Nodes: []int{1, 3}},
}

// Presets returns the sorted names of the presets.
func Presets() []string {
	names := make([]string, 0, len(presets))
	for name := range presets {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// Preset returns the parameter values of the named preset. The second argument holds overrides. Each non-empty list
// in it replaces the preset's list for that parameter.
func Preset(name string, given Axes) (Axes, error) {
	a, ok := presets[name]
	if !ok {
		return a, fmt.Errorf("unknown preset %q: must be one of %s", name, strings.Join(Presets(), ", "))
	}

	a.Depth = []int{50}
	a.Batch = []int{1}
	a.Insert = given.Insert
	if len(a.Nodes) == 0 {
		a.Nodes = []int{1}
	}

	override(&a.Cache, given.Cache)
	override(&a.Clients, given.Clients)
	override(&a.Protocol, given.Protocol)
	override(&a.Depth, given.Depth)
	override(&a.Batch, given.Batch)
	override(&a.Session, given.Session)
	override(&a.Prelog, given.Prelog)
	override(&a.Nodes, given.Nodes)

	return a, nil
}

func override[T any](axis *[]T, given []T) {
	if len(given) > 0 {
		*axis = given
	}
}

// These are the upper limits of the benchmark parameters. More than clientsMax clients would only test the
// machine's limits. A statement with more than batchMax values would take longer than a whole measurement.
const (
	clientsMax = 10000
	depthMax   = 10000
	batchMax   = 1000000
	nodesMax   = 9
	pointsMax  = 10000
)

// RowsMax is the number of rows at which the benchmark empties its table. It also limits the rows that the clients
// insert at once, so the table never has twice as many.
const RowsMax = 20000

// Points returns one workload for each combination of the parameter values. CACHE varies fastest. Workloads that
// differ only in CACHE therefore appear in adjacent table rows.
func (a Axes) Points() ([]result.Point, error) {
	if err := a.check(); err != nil {
		return nil, err
	}

	var list []result.Point
	for _, protocol := range a.Protocol {
		depths := []int{1}
		if protocol == result.Pipelined {
			depths = a.Depth
		}

		for _, depth := range depths {
			for _, batch := range a.Batch {
				for _, clients := range a.Clients {
					for _, session := range a.Session {
						style, every, err := parseSession(session)
						if err != nil {
							return nil, err
						}
						for _, cache := range a.Cache {
							list = append(list, result.Point{
								Cache:    cache,
								Clients:  clients,
								Protocol: protocol,
								Depth:    depth,
								Batch:    batch,
								Session:  style,
								Every:    every,
								Insert:   a.Insert,
							})
						}
					}
				}
			}
		}
	}

	if len(list) > pointsMax {
		return nil, fmt.Errorf("the workload flags produce %d combinations, but the limit is %d", len(list), pointsMax)
	}

	for _, p := range list {
		if rows := int64(p.Clients) * int64(p.Depth) * int64(p.Batch); p.Insert && rows > RowsMax {
			return nil, fmt.Errorf("--workload insert: the clients would insert %d rows at once, but the limit is %d; lower --clients, --depth or --batch", rows, RowsMax)
		}
	}

	return list, nil
}

func (a Axes) check() error {
	for _, c := range a.Cache {
		if c < 1 {
			return fmt.Errorf("--cache %d: must be at least 1", c)
		}
	}

	for _, axis := range []struct {
		flag     string
		values   []int
		min, max int
	}{
		{"--clients", a.Clients, 1, clientsMax},
		{"--depth", a.Depth, 1, depthMax},
		{"--batch", a.Batch, 1, batchMax},
		{"--nodes", a.Nodes, 1, nodesMax},
	} {
		for _, v := range axis.values {
			if v < axis.min || v > axis.max {
				return fmt.Errorf("%s %d: must be between %d and %d", axis.flag, v, axis.min, axis.max)
			}
		}
		if repeated(axis.values) {
			return fmt.Errorf("%s: duplicate value", axis.flag)
		}
	}

	protocols := []string{result.Simple, result.Extended, result.Prepared, result.Pipelined}
	for _, p := range a.Protocol {
		if !slices.Contains(protocols, p) {
			return fmt.Errorf("--protocol %q: must be one of %s", p, strings.Join(protocols, ", "))
		}
	}

	if repeated(a.Cache) || repeated(a.Protocol) || repeated(a.Session) || repeated(a.Prelog) {
		return fmt.Errorf("duplicate value in --cache, --protocol, --session or --prelog")
	}

	return nil
}

func repeated[T comparable](list []T) bool {
	seen := map[T]bool{}
	for _, v := range list {
		if seen[v] {
			return true
		}
		seen[v] = true
	}

	return false
}

func parseSession(text string) (style string, every int, err error) {
	style, n, counted := strings.Cut(text, ":")
	switch {
	case style == result.Long && !counted:
		return style, 0, nil
	case style == result.Reconnect || style == result.Discard:
		if every, err = strconv.Atoi(n); err == nil && every >= 1 && every <= 1e9 {
			return style, every, nil
		}
	}

	return "", 0, fmt.Errorf("--session %q: must be \"long\", \"reconnect:N\" or \"discard:N\", where N is the average number of statements between reconnects or discards", text)
}

// These are estimates of the time that a measurement needs in addition to its duration and warm-up: creating the
// sequence, connecting the clients and reading statistics.
const (
	sampleOverhead = 50 * time.Millisecond
	loginOverhead  = 4 * time.Millisecond // per client, for a server that forks a process per connection
	killOverhead   = 600 * time.Millisecond
	electOverhead  = 2500 * time.Millisecond // additional time for a killed cluster to elect a leader
)

// Plan specifies how often and for how long each workload is measured.
type Plan struct {
	Rounds           int           // number of rounds; 0 means until the recommendation is clear
	TimeLimit        time.Duration // time after which no new round starts; 0 means no limit
	Duration, Warmup time.Duration
	// Whether each measurement ends by killing the server; applies only to servers that the benchmark started.
	Kill bool
}

// Estimate returns the expected duration of the plan for the given workloads and number of servers under test. The
// last argument has one element for each cluster that the benchmark starts itself. The element is that cluster's
// number of nodes.
func (p Plan) Estimate(points []result.Point, targets int, own []int) time.Duration {
	var sum time.Duration
	for _, at := range points {
		sum += time.Duration(targets) *
			(p.Duration + p.Warmup + sampleOverhead + time.Duration(at.Clients)*loginOverhead)
		if !p.Kill {
			continue
		}

		for _, nodes := range own {
			sum += killOverhead
			if nodes > 1 {
				sum += electOverhead
			}
		}
	}

	return sum * time.Duration(p.Rounds)
}

// By default, the duration of one measurement is chosen so that the whole run takes fitTime. It is then clamped to
// the range from durationMin to durationMax. Shorter measurements are too noisy, and longer ones add no
// information.
//
// Many short measurements are better than a few long ones. A brief slowdown of the machine then affects all
// servers, and not just one.
const (
	fitTime     = 112 * time.Second
	durationMin = 120 * time.Millisecond
	durationMax = time.Second
)

// These are the parameters of a run without a fixed number of rounds. Its measurements are short, so that the CACHE
// sizes of one round are measured under nearly the same conditions.
const (
	// SurveyRounds is the number of rounds that every workload gets before the main workloads get priority.
	SurveyRounds = 2

	shortDuration = 80 * time.Millisecond
	shortWarmup   = 20 * time.Millisecond
	timeLimitMin  = 50 * time.Second
	// The default time limit allows mainRounds rounds of the main workloads, or allRounds rounds of all workloads.
	mainRounds, allRounds = 33, 10
)

// fitOpenEnded fills in the durations and the time limit of a plan without a fixed number of rounds.
func (p Plan) fitOpenEnded(points []result.Point, targets int, own []int) Plan {
	p.Duration = cmp.Or(p.Duration, shortDuration)
	p.Warmup = max(p.Duration/10, shortWarmup)

	families, main := result.Families(points)
	if main < 0 { // There is no CACHE to choose, so there is no result to wait for.
		p.Rounds = decide.FirstCheckpoint
		return p
	}

	if p.TimeLimit == 0 {
		one := p
		one.Rounds = 1
		all := one.Estimate(points, targets, own)
		family := one.Estimate(points[families[main][0]:][:1], targets, own) * time.Duration(len(families[main]))
		p.TimeLimit = max(timeLimitMin, allRounds*all, SurveyRounds*all+(mainRounds-SurveyRounds)*family).
			Round(time.Second)
	}

	return p
}

// Fit returns a copy of p with the durations filled in. If p has a fixed number of rounds and p.Duration is zero,
// Fit chooses the duration so that the whole run takes about fitTime. The warm-up is one tenth of the duration.
func (p Plan) Fit(points []result.Point, targets int, own []int) Plan {
	if p.Rounds == 0 {
		return p.fitOpenEnded(points, targets, own)
	}

	if p.Duration == 0 {
		overhead := p.Estimate(points, targets, own)
		samples := time.Duration(max(1, len(points)*targets*p.Rounds))
		p.Duration = min(max((fitTime-overhead)/samples*10/11, durationMin), durationMax).Round(10 * time.Millisecond)
	}

	p.Warmup = p.Duration / 10
	return p
}
