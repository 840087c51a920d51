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
	Details            []detail
	Figures            []figure
	Nodes              []nodeRow
	Unanswered         string
	Sequences          []sequenceRow
	List               listView
	Blocks             []blockRow
	MoreBlocked        string // Counts the sessions that Blocks omits; "" if there are none.
	Backup             string
	Events             []eventRow
	Psql               string
	Empty              bool // There are no sequences.
	Starting           bool // The node has no data to show yet.
	Cluster            bool // There are other nodes, so the page must say which figures include them.
	Outdated           bool // The figures of the sequences lack what other nodes may have done.
	blocked            int  // Number of blocked sessions.
	offline            offlineSummary
}

type figure struct{ Name, Value, Unit string }

// detail is a paragraph of the summary, with the statements or the link that follow it, if any.
type detail struct{ Text, SQL, Link string }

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
	Advice, SQL         string // The remedy for exhaustion; "" if there is no warning.
}

type eventRow struct{ Time, Stamp, State, Text, Details, Times string }

const (
	good = "good"
	warn = "warn"
	bad  = "bad"
)

// SequencesMax limits the number of sequences in the overview. The limit applies separately to three groups: the
// most urgent sequences, those with the highest rate, and those with the most key memory.
const SequencesMax = 8

func newPage(d *Data, q Query, r rates) *page {
	v := &page{
		Node:       d.Node,
		Version:    d.Version,
		Now:        d.Now.UTC().Format("15:04:05"),
		Unanswered: d.Unanswered,
		Psql:       d.Psql,
		Starting:   d.Starting,
		Cluster:    len(d.Nodes) > 1,
		Empty:      d.Defined == 0,
		Outdated:   !d.hasLeader() || d.UnavailableReason != "",
		Backup:     d.lastBackup(),
	}
	for _, n := range d.Nodes {
		v.Nodes = append(v.Nodes, newNodeRow(d, n))
	}

	slices.SortStableFunc(v.Nodes, func(a, b nodeRow) int {
		return cmp.Or(severity(b.State)-severity(a.State), cmp.Compare(a.ID, b.ID))
	})

	v.addSequences(d, q)
	v.addBlocks(d.Blocks)

	for _, e := range d.Events {
		v.Events = append(v.Events, newEventRow(e, d.Now))
	}

	v.Figures = []figure{
		{"Values", rate(r.values), "per second"},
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
	v.summarize(d)
	return v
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

// HasWarning reports whether the sequence's row has a warning of any kind.
func (s *Sequence) HasWarning() bool { return s.concern() > 0 || s.Suspended != "" }

// remedy returns the advice for a sequence that is running low, as a sentence, and its statements.
func (s *Sequence) remedy() (advice, sql string) {
	if s.Remedy == nil {
		return "", ""
	}

	advice, sql = s.Remedy()
	if sql == "" {
		return sentence(advice), ""
	}
	return sentence(advice + " in database " + visible(s.Database)), sql
}

// title returns the subject of a sentence about the sequence.
func (s *Sequence) title() string {
	return "Sequence " + visible(s.Name) + " in database " + visible(s.Database)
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
	return s.Left / max(s.LastMinute, 1/time.Hour.Seconds())
}

// exhausted reports whether the sequence has no values left and does not cycle.
func (s *Sequence) exhausted() bool { return !s.Cycle && !s.requiresKey() && s.Left < 1 }

// secondsToExhaustion predicts the number of seconds until the sequence is exhausted, or returns +Inf if it cannot. It
// uses the rate of the last minute or, for an idle sequence, the average rate of the last day. The second result is a
// phrase that tells the user which rate was used. The former includes values from keys, so it cannot be used for a
// sequence that has keys.
func (s *Sequence) secondsToExhaustion(now time.Time) (seconds float64, at string) {
	switch {
	case s.exhausted():
		return 0, ""
	case s.Cycle || s.Ends.IsZero():
		return math.Inf(1), ""
	case s.ByClock:
		return s.Ends.Sub(now).Seconds(), " by the clock"
	case s.PerSecond > 0 && s.LastMinute > 0 && s.Keys == 0:
		return s.Left / s.LastMinute, " at the rate of the last minute"
	}

	return s.Ends.Sub(now).Seconds(), " at the average rate of the last day"
}

func newSequenceRow(s *Sequence, now time.Time) sequenceRow {
	v := sequenceRow{
		Name:        visible(s.Name),
		Database:    visible(s.Database),
		Left:        count(s.Left),
		State:       s.exhaustionState(now),
		Rate:        rate(s.PerSecond),
		PercentLeft: fmt.Sprintf("%.1f", 100*(1-s.Used)),
	}
	v.describeKind(s)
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
	if v.State != good || s.KeyLow {
		v.Advice, v.SQL = s.remedy()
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
