package console

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"
)

// page holds the formatted text for the page template. Each State field is "good", "warn" or "bad" and selects a
// color. The text always conveys the same information, so the page does not rely on color alone.
type page struct {
	Node, Version, Now string
	State, Headline    string
	Details            []string
	Figures            []figure
	Nodes              []nodeRow
	Unanswered         string
	Sequences          []sequenceRow
	Waits              []waitRow
	Events             []eventRow
	Psql               string
	Defined            string // Total number of sequences; "" if there are none.
	Starting           bool   // The node has no data to show yet.
	Cluster            bool   // There are other nodes, so the page must say which figures include them.
	Partial            bool   // The page lists only some of the sequences.
	offline            offlineSummary
}

type figure struct{ Name, Value, Unit string }

type nodeRow struct{ ID, Address, Role, State, Says, About string }

type sequenceRow struct {
	Name, Database, Last, Left, End, Rate, State string
	// The column whose type limits the sequence; set only if there is a warning.
	Column      string
	PercentLeft string // Share of the values that is left, shown as a bar.
	Ended       bool
	Kind        string
	// Number and size of the keys and requests; "" if there are none.
	Keys string
	// The sequence's own position is unused, so Left and PercentLeft are not shown.
	KeysOnly bool
	// How long the node can serve the sequence without a leader; "" without the option offline.
	Offline             string
	Notice, NoticeState string // A problem other than exhaustion; "" if there is none.
}

type waitRow struct {
	PID                              int32
	Application, Query, For, Since   string
	HolderPID                        int32
	Holder, HolderQuery, HolderState string
	HolderElsewhere                  bool
}

type eventRow struct{ Time, Stamp, State, Text, Details, Times string }

const (
	good = "good"
	warn = "warn"
	bad  = "bad"
)

// SequencesMax limits the number of sequences on the page. The limit applies separately to three groups: the
// most urgent sequences, those with the highest rate, and those with the most key memory.
const SequencesMax = 8

// queryMax is the maximum length of a query on the page, in bytes.
const queryMax = 200

// valuesFigure returns the rate of values. This node's reading covers only a moment, in which a sequence that is in use
// may return nothing. The figure then is the sum of the sequences' rates, so that it agrees with their table.
func valuesFigure(d *Data, r rates) figure {
	var lastMinute float64
	for _, s := range d.Sequences {
		lastMinute += s.PerSecond
	}

	if r.values == 0 && lastMinute > 0 {
		return figure{"Values", rate(lastMinute), "per second, last minute"}
	}

	return figure{"Values", rate(r.values), "per second"}
}

func newPage(d *Data, r rates) *page {
	v := &page{
		Node:       d.Node,
		Version:    d.Version,
		Now:        d.Now.UTC().Format("15:04:05"),
		Unanswered: d.Unanswered,
		Psql:       d.Psql,
		Starting:   d.Starting,
		Cluster:    len(d.Nodes) > 1,
	}
	for _, n := range d.Nodes {
		v.Nodes = append(v.Nodes, newNodeRow(d, n))
	}

	slices.SortStableFunc(v.Nodes, func(a, b nodeRow) int {
		return cmp.Or(severity(b.State)-severity(a.State), cmp.Compare(a.ID, b.ID))
	})

	for _, s := range selectSequences(d.Sequences, d.Now) {
		v.Sequences = append(v.Sequences, newSequenceRow(s, d.Now))
	}

	for _, w := range d.Waits {
		v.Waits = append(v.Waits, newWaitRow(w))
	}

	for _, e := range d.Events {
		v.Events = append(v.Events, newEventRow(e, d.Now))
	}

	v.Figures = []figure{
		valuesFigure(d, r),
		{"Statements", rate(r.statements), "per second"},
		{"Errors", rate(r.errors * 60), "per minute"},
		{"Sessions", count(float64(d.Sessions)), "connected"},
	}

	if d.TableBytes > 0 && d.TableLimit > 0 {
		v.Figures = append(v.Figures, figure{"Table memory", size(float64(d.TableBytes)),
			"of " + size(float64(d.TableLimit))})
	}
	if d.KeyBytes > 0 && d.KeyLimit > 0 {
		v.Figures = append(v.Figures, figure{
			"Key memory",
			size(float64(d.KeyBytes)),
			"of " + size(float64(d.KeyLimit)),
		})
	}

	v.offline = summarizeOffline(d)
	if v.offline.total > 0 {
		v.Figures = append(v.Figures, figure{
			"Offline time",
			timeLeft(v.offline.least.Offline.Remaining),
			"on this node",
		})
	}

	v.Figures = append(v.Figures, d.Archive.figures()...)
	if d.Defined > 0 {
		v.Defined = count(float64(d.Defined))
		v.Partial = len(v.Sequences) < d.Defined
	}

	v.summarize(d)
	return v
}

func newNodeRow(d *Data, n Node) nodeRow {
	v := nodeRow{ID: n.ID, Address: n.Address, Role: "follower", State: good, Says: "up to date"}
	switch {
	case n.ID == d.Leader:
		v.Role = "leader"
		v.Says = ""
	case !n.Voter:
		v.Role = "non-voter"
	case d.Leader == "":
		v.Role = ""
	}

	switch {
	case n.Away:
		v.State = bad
		v.Says = "is unreachable"
		if !n.Heard.IsZero() {
			v.Says = "has been unreachable for " + span(d.Now.Sub(n.Heard))
		}
	case n.Problem != "" && n.Serves:
		v.State = warn
		v.Says = n.Problem
	case n.Problem != "":
		v.State = bad
		v.Says = n.Problem
	case d.Leader == "":
		v.State = warn
		v.Says = "is waiting for a leader"
	}

	var about []string
	if n.Release != "" {
		about = append(about, n.Release)
	}
	if !n.Started.IsZero() {
		about = append(about, "up "+span(d.Now.Sub(n.Started)))
	}

	v.About = strings.Join(about, ", ")
	return v
}

// selectSequences returns the most urgent, the busiest and the largest sequences, most urgent first.
func selectSequences(all []Sequence, now time.Time) []Sequence {
	order := make([]*Sequence, len(all))
	for i := range all {
		order[i] = &all[i]
	}

	urgent := func(a, b *Sequence) int {
		return cmp.Or(b.concern()-a.concern(), cmp.Compare(a.horizon(now), b.horizon(now)), cmp.Compare(b.Used, a.Used),
			byName(a, b))
	}

	slices.SortFunc(order, func(a, b *Sequence) int { return cmp.Compare(b.PerSecond, a.PerSecond) })
	busy := slices.Clone(order[:min(len(order), SequencesMax)])
	large := slices.DeleteFunc(slices.Clone(order), func(s *Sequence) bool { return s.Keys == 0 })
	slices.SortFunc(large, func(a, b *Sequence) int {
		return cmp.Or(cmp.Compare(b.KeyBytes, a.KeyBytes), byName(a, b))
	})
	large = large[:min(len(large), SequencesMax)]
	slices.SortFunc(order, urgent)

	var list []Sequence
	for i, s := range order {
		if i < SequencesMax || (s.PerSecond > 0 && slices.Contains(busy, s)) || slices.Contains(large, s) {
			list = append(list, *s)
		}
	}

	return list
}

func byName(a, b *Sequence) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Database, b.Database))
}

// exhaustionState classifies the sequence as "good", "warn" or "bad", depending on how close it is to exhaustion.
func (s *Sequence) exhaustionState(now time.Time) string {
	switch seconds, _ := s.secondsToExhaustion(now); {
	case s.exhausted(), s.Ending && (s.Used >= badUsed || seconds < badEnds.Seconds()):
		return bad
	case s.Ending:
		return warn
	}

	return good
}

// concern returns the sequence's group for sorting. Nearly exhausted sequences get the highest number, because the
// summary names the first rows. Sequences whose own position cannot run out get the lowest.
func (s *Sequence) concern() int {
	switch {
	case !s.Cycle && (s.Ending || s.exhausted()):
		return 3
	case s.stopsClients() || s.keyExhausted():
		return 2
	case s.KeyLow || s.Ahead > 0 || s.Offline.TooSmall:
		return 1
	case s.Cycle || s.keysOnly():
		return -1
	}

	return 0
}

// horizon returns the number of seconds until the sequence is exhausted, for sorting. A sequence without a
// prediction, as in its first hour, is assumed to continue at its current rate, but at least at one value per hour.
func (s *Sequence) horizon(now time.Time) float64 {
	if seconds, _ := s.secondsToExhaustion(now); s.Cycle || !math.IsInf(seconds, 1) {
		return seconds
	}
	return s.Left / max(s.PerSecond, 1/time.Hour.Seconds())
}

// exhausted reports whether the sequence has no values left and does not cycle.
func (s *Sequence) exhausted() bool { return !s.Cycle && s.Left < 1 }

// secondsToExhaustion predicts the number of seconds until the sequence is exhausted, or returns +Inf if it cannot. It
// uses the current allocation rate or, for an idle sequence, the average rate of the last day. The second result is a
// phrase that tells the user which rate was used. The current rate includes values from keys, so it cannot be used for
// a sequence that has keys.
func (s *Sequence) secondsToExhaustion(now time.Time) (seconds float64, at string) {
	switch {
	case s.exhausted():
		return 0, ""
	case s.Cycle || s.Ends.IsZero():
		return math.Inf(1), ""
	case s.ByClock:
		return s.Ends.Sub(now).Seconds(), " by the clock"
	case s.PerSecond > 0 && s.Keys == 0:
		return s.Left / s.PerSecond, " at this rate"
	}

	return s.Ends.Sub(now).Seconds(), " at the average rate of the last day"
}

func newSequenceRow(s Sequence, now time.Time) sequenceRow {
	v := sequenceRow{
		Name:        visible(s.Name),
		Database:    visible(s.Database),
		Left:        count(s.Left),
		State:       s.exhaustionState(now),
		Rate:        rate(s.PerSecond),
		PercentLeft: fmt.Sprintf("%.1f", 100*(1-s.Used)),
	}
	v.describeKind(&s)
	v.describeOffline(s.Offline)

	seconds, at := s.secondsToExhaustion(now)
	if !math.IsInf(seconds, 1) {
		v.End = long(seconds) + at
	}

	switch {
	case s.Cycle:
		v.End = "then wraps around"
	case s.exhausted():
		v.Ended = true
		v.Left = "none"
		v.End = "exhausted"
	}

	if v.State != good && strings.Contains(s.LimitedBy, ".") {
		v.Column = visible(s.LimitedBy)
	}

	return v
}

// who returns the display name of a session.
func who(application string, elsewhere bool) string {
	if elsewhere {
		return "A session on another node"
	}
	return cmp.Or(visible(application), "A session")
}

func newWaitRow(w Wait) waitRow {
	v := waitRow{
		PID:             w.PID,
		Application:     who(w.Application, w.Elsewhere),
		Query:           shorten(w.Query, queryMax),
		For:             visible(w.For),
		Since:           span(w.Since),
		HolderPID:       w.HolderPID,
		Holder:          who(w.HolderApplication, w.HolderElsewhere),
		HolderElsewhere: w.HolderElsewhere,
		HolderQuery:     shorten(w.HolderQuery, queryMax),
	}

	if w.HolderState != "" {
		v.HolderState = w.HolderState + ", transaction open for " + span(w.HolderSince)
	}

	return v
}

func newEventRow(e Event, now time.Time) eventRow {
	v := eventRow{
		Time:    e.Time.UTC().Format("15:04:05"),
		Stamp:   e.Time.UTC().Format(time.RFC3339),
		State:   good,
		Text:    e.Text,
		Details: e.Details,
	}
	if now.Sub(e.Time) > day/2 {
		v.Time = e.Time.UTC().Format("Jan 2 15:04")
	}

	switch {
	case e.Level >= slog.LevelError:
		v.State = bad
	case e.Level >= slog.LevelWarn:
		v.State = warn
	}

	if e.Times > 1 {
		v.Times = fmt.Sprintf("×%d", e.Times)
	}

	return v
}
