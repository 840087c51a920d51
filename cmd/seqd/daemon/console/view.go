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

// view is the page in words. State is good, warn or bad wherever it stands: a colour, which never says
// something that no word says.
type view struct {
	Node, Version, Now string
	State, Headline    string
	Details            []string
	Figures            []figure
	Nodes              []nodeView
	Unanswered         string
	Sequences          []sequenceView
	Waits              []waitView
	WaitsElsewhere     string // who knows the waiters, if this node does not
	Events             []eventView
	Psql               string
	Defined            string // how many sequences there are, "" if none
}

type figure struct{ Name, Value, Unit string }

type nodeView struct{ ID, Address, Role, State, Says, About string }

type sequenceView struct {
	Name, Database, Last, Left, End, Rate, State string
	Column                                       string // whose type is the limit, if that matters
	Used                                         string // percent, for the bar
	Ended                                        bool
}

type waitView struct {
	PID                              int32
	Application, Query, For, Since   string
	HolderPID                        int32
	Holder, HolderQuery, HolderState string
	HolderElsewhere                  bool
}

type eventView struct{ Time, Stamp, State, Text, Details, Times string }

const (
	good = "good"
	warn = "warn"
	bad  = "bad"
)

// SequencesMax is how many sequences the page shows because they end first, and how many because they are
// the busiest.
const SequencesMax = 8

// queryMax is how much of a query the page shows.
const queryMax = 200

func newView(d *Data, r rates) *view {
	v := &view{Node: d.Node, Version: d.Version, Now: d.Now.UTC().Format("15:04:05"), Unanswered: d.Unanswered,
		Psql: d.Psql}
	for _, n := range d.Nodes {
		v.Nodes = append(v.Nodes, viewNode(d, n))
	}
	slices.SortStableFunc(v.Nodes, func(a, b nodeView) int { return severity(b.State) - severity(a.State) })
	for _, s := range worthALook(d.Sequences, d.Now) {
		v.Sequences = append(v.Sequences, viewSequence(s, d.Now))
	}
	for _, w := range d.Waits {
		v.Waits = append(v.Waits, viewWait(w))
	}
	for _, e := range d.Events {
		v.Events = append(v.Events, viewEvent(e, d.Now))
	}
	if d.Leader != "" && d.Leader != d.Node {
		v.WaitsElsewhere = d.Leader
	}
	v.Figures = []figure{
		{"Values", rate(r.values), "per second"},
		{"Statements", rate(r.statements), "per second"},
		{"Errors", rate(r.errors * 60), "per minute"},
		{"Sessions", count(float64(d.Sessions)), "connected"},
	}
	if d.TableBytes > 0 && d.TableLimit > 0 {
		v.Figures = append(v.Figures, figure{"Rows of tables", size(float64(d.TableBytes)),
			"of " + size(float64(d.TableLimit))})
	}
	if d.Defined > 0 {
		v.Defined = count(float64(d.Defined))
	}
	v.summarize(d)
	return v
}

// behindMax is how many entries a node may be behind before the page points at it: a busy leader
// writes as many in a moment.
const behindMax = 1000

func viewNode(d *Data, n Node) nodeView {
	v := nodeView{ID: n.ID, Address: n.Address, Role: "follows", State: good, Says: "up to date"}
	switch {
	case n.ID == d.Leader:
		v.Role, v.Says = "leads", ""
	case !n.Voter:
		v.Role = "reads along"
	case d.Leader == "":
		v.Role = ""
	}
	switch {
	case n.Away:
		v.State, v.Says = bad, "does not answer"
		if !n.Heard.IsZero() {
			v.Says = "has not answered for " + span(d.Now.Sub(n.Heard))
		}
	case n.DiskFull:
		v.State, v.Says = bad, "has a full disk"
	case n.Lag > behindMax:
		v.State, v.Says = warn, "is "+count(float64(n.Lag))+" entries behind"
	case d.Leader == "":
		v.State, v.Says = warn, "waits for a leader"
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

// worthALook returns the most urgent sequences and the busiest ones, in the order of their urgency.
func worthALook(all []Sequence, now time.Time) []Sequence {
	order := make([]*Sequence, len(all))
	for i := range all {
		order[i] = &all[i]
	}
	urgent := func(a, b *Sequence) int {
		first, _ := a.lasts(now)
		second, _ := b.lasts(now)
		return cmp.Or(b.concern(now)-a.concern(now), cmp.Compare(first, second), cmp.Compare(b.Used, a.Used),
			cmp.Compare(a.Name, b.Name), cmp.Compare(a.Database, b.Database))
	}
	slices.SortFunc(order, func(a, b *Sequence) int { return cmp.Compare(b.PerSecond, a.PerSecond) })
	busy := slices.Clone(order[:min(len(order), SequencesMax)])
	slices.SortFunc(order, urgent)
	var list []Sequence
	for i, s := range order {
		if i < SequencesMax || s.PerSecond > 0 && slices.Contains(busy, s) {
			list = append(list, *s)
		}
	}
	return list
}

// state returns how a sequence is: good, warn or bad.
func (s *Sequence) state(now time.Time) string {
	switch seconds, _ := s.lasts(now); {
	case s.ended(), s.Ending && (s.Used >= badUsed || seconds < badEnds.Seconds()):
		return bad
	case s.Ending:
		return warn
	}
	return good
}

// concern is the greater the worse a sequence is, and the least for one that never ends.
func (s *Sequence) concern(now time.Time) int {
	if s.Cycle {
		return -1
	}
	return severity(s.state(now))
}

// ended tells whether a sequence has no value left, and will have none.
func (s *Sequence) ended() bool { return !s.Cycle && s.Left < 1 }

// lasts returns for how many seconds there are values, and at which rate: that of now, which the page shows
// beside it, or that of about a day if nobody draws now. It is infinite if no end is in sight.
func (s *Sequence) lasts(now time.Time) (seconds float64, at string) {
	switch {
	case s.ended():
		return 0, ""
	case s.Cycle || s.Ends.IsZero():
		return math.Inf(1), ""
	case s.PerSecond > 0:
		return s.Left / s.PerSecond, " at this rate"
	}
	return s.Ends.Sub(now).Seconds(), " at the rate of the last day"
}

func viewSequence(s Sequence, now time.Time) sequenceView {
	v := sequenceView{Name: visible(s.Name), Database: visible(s.Database), Last: grouped(s.Last), Left: count(s.Left), State: s.state(now),
		Rate: rate(s.PerSecond), Used: fmt.Sprintf("%.1f", 100*s.Used)}
	seconds, at := s.lasts(now)
	if !math.IsInf(seconds, 1) {
		v.End = long(seconds) + at
	}
	switch {
	case s.Cycle:
		v.End = "then it begins again"
	case s.ended():
		v.Ended, v.Left, v.End = true, "none", "it has ended"
	}
	if v.State != good && strings.Contains(s.LimitedBy, ".") {
		v.Column = visible(s.LimitedBy)
	}
	return v
}

// who names a session.
func who(application string, elsewhere bool) string {
	if elsewhere {
		return "A session of another node"
	}
	return cmp.Or(visible(application), "A session")
}

func viewWait(w Wait) waitView {
	v := waitView{
		PID: w.PID, Application: who(w.Application, w.Elsewhere), Query: shorten(w.Query, queryMax),
		For: visible(w.For), Since: span(w.Since),
		HolderPID: w.HolderPID, Holder: who(w.HolderApplication, w.HolderElsewhere),
		HolderElsewhere: w.HolderElsewhere, HolderQuery: shorten(w.HolderQuery, queryMax),
	}
	if w.HolderState != "" {
		v.HolderState = w.HolderState + ", its transaction is " + span(w.HolderSince) + " old"
	}
	return v
}

func viewEvent(e Event, now time.Time) eventView {
	v := eventView{Time: e.Time.UTC().Format("15:04:05"), Stamp: e.Time.UTC().Format(time.RFC3339), State: good,
		Text: e.Text, Details: e.Details}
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
