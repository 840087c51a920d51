package outage

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"
)

// slowCall is the target for the latency of every call on a surviving node.
const slowCall = 10 * time.Millisecond

// latency summarizes the calls of one period.
type latency struct {
	calls, errors int
	slow          int // Number of calls that took longer than slowCall.
	slowest       time.Duration
}

func (l *latency) add(c call) {
	l.calls++
	l.slowest = max(l.slowest, c.end-c.begin)
	if c.end-c.begin > slowCall {
		l.slow++
	}
	if c.err != nil {
		l.errors++
	}
}

func (l latency) met() bool { return l.calls > 0 && l.errors == 0 && l.slow == 0 }

// timeline holds the times at which the periods of a round start. Calls that end before noFault are the warm-up.
type timeline struct{ noFault, outage, recovery time.Duration }

// summary is the result of all rounds of one fault.
type summary struct {
	name                      string
	noFault, outage, recovery latency
	reconnects                []time.Duration
	duplicates                int
	skipped                   int64 // Largest number of values that one round skipped.
}

// addCalls adds the calls of a round, and returns those that should not have failed. From the start of the outage
// on, only the calls on surviving nodes count. A call that overlaps the outage belongs to the outage.
func (s *summary) addCalls(calls []call, at timeline, killed []int) (failed []call) {
	for _, c := range calls {
		onKilledNode := slices.Contains(killed, c.node)
		if c.err != nil && (!onKilledNode || c.end < at.outage) {
			failed = append(failed, c)
		}

		switch {
		case c.end < at.noFault:
		case c.end < at.outage:
			s.noFault.add(c)
		case onKilledNode:
		case c.begin < at.recovery:
			s.outage.add(c)
		default:
			s.recovery.add(c)
		}
	}

	return failed
}

// verdict compares the outage with the target.
func (s *summary) verdict() string {
	switch {
	case s.duplicates > 0 || s.outage.errors+s.recovery.errors > 0:
		return "missed"
	case s.outage.met():
		return "met"
	case s.noFault.slow > 0:
		return "missed (also without a fault)"
	}

	return "missed"
}

func milliseconds(d time.Duration) string { return fmt.Sprintf("%.1f ms", d.Seconds()*1000) }

// printTable prints one line for each period of each fault.
func printTable(out io.Writer, summaries []*summary) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w,
		"FAULT\tPERIOD\tCALLS\tERRORS\tSLOWEST\tOVER %v\tRECONNECTS\tDUPLICATES\tSKIPPED\tTARGET\n", slowCall)

	for _, s := range summaries {
		line := func(name, period string, l latency, rest string) {
			fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%s\t%d\t%s\n", name, period, l.calls, l.errors,
				milliseconds(l.slowest), l.slow, rest)
		}
		slowest := slices.Max(append([]time.Duration{0}, s.reconnects...))
		line(s.name, "outage", s.outage, fmt.Sprintf("%d, max %s\t%d\t%d\t%s",
			len(s.reconnects), milliseconds(slowest), s.duplicates, s.skipped, s.verdict()))
		line("", "recovery", s.recovery, "\t\t\t")
		line("", "no fault", s.noFault, "\t\t\t")
	}

	return w.Flush()
}
