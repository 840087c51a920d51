package console

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A sequence that the log warns of is in a bad way when so much of it is used, or when it ends so soon.
const (
	badUsed = 0.95
	badEnds = 7 * day
)

// The disk and the room for rows are worth a warning at these shares. The alerts for Prometheus have them,
// too.
const (
	diskLeft = 0.1
	diskMost = 5e9 // bytes that are enough, however large the disk is
	rowsUsed = 0.8
)

// namedMax is how many sequences the summary names. More would fill the screen of a telephone.
const namedMax = 3

// certificateLeft is how long before its end a certificate is worth a warning.
const certificateLeft = 14 * day

// problem is something that somebody should know, in a few words and some more.
type problem struct{ state, says, more string }

func severity(state string) int { return slices.Index([]string{good, warn, bad}, state) }

// summarize says the worst that the page knows, and then the rest.
func (v *view) summarize(d *Data) {
	all := problems(d, v)
	slices.SortStableFunc(all, func(a, b problem) int { return severity(b.state) - severity(a.state) })
	v.State, v.Headline = good, "All is well"
	if len(all) > 0 {
		v.State, v.Headline = all[0].state, all[0].says
		if all[0].more != "" {
			v.Details = append(v.Details, all[0].more)
		}
		for _, p := range all[1:] {
			v.Details = append(v.Details, strings.TrimSpace(p.says+". "+p.more))
		}
	}
	switch {
	case d.Leader == "":
	case len(d.Nodes) > 1:
		v.Details = append(v.Details, fmt.Sprintf("%s leads %d nodes.", d.Leader, len(d.Nodes)))
	default:
		v.Details = append(v.Details, "This server leads, and is alone.")
	}
}

// sentence makes one of words from the log.
func sentence(words string) string {
	return strings.ToUpper(words[:1]) + strings.TrimSuffix(words[1:], ".") + "."
}

func problems(d *Data, v *view) (all []problem) {
	add := func(state, says, more string) { all = append(all, problem{state, says, more}) }
	if d.Starting {
		more := "It reads its data, or waits for other nodes."
		if d.Trouble != "" {
			more = sentence(d.Trouble)
		}
		add(warn, "The server is starting", more)
		return all
	}
	if d.Stalled {
		add(bad, "The disk is full", "The log waits for space. No value can be reserved until there is some.")
	}
	switch {
	case d.Trouble != "":
		add(bad, "The cluster gets nothing done", sentence(d.Trouble))
		return all
	case d.Leader == "":
		more := "Sequences give no values until more than half of the voting nodes reach each other."
		if d.Silence < year*time.Second {
			more = "This node has heard from one " + span(d.Silence) + " ago. " + more
		}
		add(bad, "There is no leader", more)
		return all
	}
	for _, n := range v.Nodes {
		if n.State != good {
			add(n.State, n.ID+" "+n.Says, "")
		}
	}
	for _, s := range v.Sequences[:min(len(v.Sequences), namedMax)] {
		if s.Ended {
			add(bad, "The sequence "+s.Name+" has ended", strings.TrimSuffix("No value is left for "+s.Column, " for ")+".")
			continue
		}
		says := map[string]string{bad: " ends soon", warn: " runs low"}[s.State]
		if says != "" {
			add(s.State, "The sequence "+s.Name+says, strings.TrimSuffix("Values left: "+s.Left+", "+s.End, ", ")+".")
		}
	}
	low := 0
	for i := range d.Sequences {
		if d.Sequences[i].state(d.Now) != good {
			low++
		}
	}
	if low > namedMax {
		add(warn, "In all, "+count(float64(low))+" sequences run low or have ended", "seqd.stat_sequences() lists them.")
	}
	return append(all, shortages(d)...)
}

// shortages are what this node will lack.
func shortages(d *Data) (all []problem) {
	if !d.Stalled && d.DiskSize > 0 && float64(d.DiskFree) < min(diskLeft*float64(d.DiskSize), diskMost) {
		all = append(all, problem{warn, "The disk is nearly full", size(float64(d.DiskFree)) + " are left."})
	}
	if d.TableLimit > 0 && float64(d.TableBytes) > rowsUsed*float64(d.TableLimit) {
		all = append(all, problem{warn, "There is hardly room for rows", "Sequences go on without."})
	}
	for _, c := range d.Certificates {
		left := c.Ends.Sub(d.Now)
		switch {
		case left <= 0:
			all = append(all, problem{bad, "The certificate for " + c.For + " has ended", ""})
		case left < certificateLeft:
			all = append(all, problem{warn, "The certificate for " + c.For + " ends in " + span(left), ""})
		}
	}
	return all
}
