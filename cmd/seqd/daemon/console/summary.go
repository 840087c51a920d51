package console

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"seqd/engine/fairshare"
	"seqd/raftfsm/peer"
)

// A sequence with a warning is shown as critical if it reaches either of these thresholds. One is the fraction of
// its values that is used. The other is the time left until exhaustion.
const (
	badUsed = 0.95
	badEnds = 7 * day
)

// Warning thresholds for free disk space. The Prometheus alerts use the same values.
const (
	diskLeft = 0.1
	diskMost = 5e9 // There is no warning while at least this many bytes are free, however large the disk is.
)

// namedMax is the maximum number of sequences that the summary at the top of the page mentions by name. A longer
// summary would fill a mobile screen.
const namedMax = 3

// certificateLeft is how long before its expiry a certificate causes a warning.
const certificateLeft = 14 * day

// problem is an entry of the summary, with a state and a headline. The details, statements and link are optional.
type problem struct{ state, says, more, sql, link string }

func newProblem(state, says, more string) problem {
	return problem{state: state, says: says, more: more}
}

// warningsLink is the URL of the list of all sequences that have a warning.
const warningsLink = "/console?q=&warnings=on#sequences"

func severity(state string) int { return slices.Index([]string{good, warn, bad}, state) }

// summarize uses the most severe problem as the headline and lists the others as details.
func (v *page) summarize(d *Data) {
	all := problems(d, v)
	slices.SortStableFunc(all, func(a, b problem) int { return severity(b.state) - severity(a.state) })
	v.State = good
	v.Headline = "Healthy"
	for i, p := range all {
		text := strings.TrimSpace(p.says + ". " + p.more)
		if i == 0 {
			v.State = p.state
			v.Headline = p.says
			text = strings.TrimSpace(p.more)
		}

		if text != "" || p.link != "" {
			v.Details = append(v.Details, detail{text, p.sql, p.link})
		}
	}

	for _, text := range d.describeCluster() {
		v.Details = append(v.Details, detail{Text: text})
	}
}

func problems(d *Data, v *page) (all []problem) {
	add := func(state, says, more string) { all = append(all, newProblem(state, says, more)) }
	if d.Starting {
		if d.UnavailableReason == "" {
			add(warn, "The server is starting", "The server is loading its data or waiting for other nodes.")
		} else { // The wait may never end without the operator.
			add(warn, "This node cannot serve clients yet", sentence(d.UnavailableReason))
		}
		return all
	}

	switch {
	case d.UnavailableReason != "":
		add(bad, "This node cannot serve clients", sentence(d.UnavailableReason))
		if more := d.noQuorum(); more != "" && !strings.Contains(d.UnavailableReason, "no quorum") {
			add(bad, "There is no quorum", more)
		}
		return append(all, v.offline.duringOutage()...)

	case d.noQuorum() != "":
		add(bad, "There is no quorum", d.noQuorum())
		return append(all, v.offline.duringOutage()...)

	case d.Leader == "": // The node still expects an election to succeed.
		more := "Sequences return no values until a majority of the voters can reach each other."
		if v.offline.served > 0 {
			more = "Until a majority of the voters can reach each other, only offline sequences return values."
		}
		if d.Silence < year*time.Second {
			more = "The last contact with a leader was " + span(d.Silence) + " ago. " + more
		}

		add(warn, "There is no leader", more)
		return append(all, v.offline.duringOutage()...)
	}

	for _, n := range v.Nodes {
		if n.State != good {
			add(n.State, d.name(n.ID)+" "+n.Says, "")
		}
	}

	if slices.ContainsFunc(d.Nodes, func(n Node) bool { return n.Differs }) {
		add(warn, "The nodes have found a difference between their data", sentence(peer.DifferenceRemedy))
	}

	return slices.Concat(holdProblems(d), all, v.blockProblems(), exhaustionProblems(d), keyProblems(d),
		exhaustionTotal(d), d.Archive.problems(), kindProblems(d), v.offline.problems(), shortages(d))
}

// exhaustionProblems returns the summary's entries for sequences that are exhausted or running low.
func exhaustionProblems(d *Data) (all []problem) {
	urgency := byUrgency(d.Now)
	named := Top[*Sequence]{Max: namedMax, Compare: func(a, b *Sequence) int {
		return cmp.Or(severity(b.exhaustionState(d.Now))-severity(a.exhaustionState(d.Now)), urgency(a, b))
	}}

	for _, s := range d.Sequences {
		if s.exhaustionState(d.Now) != good {
			named.Add(s)
		}
	}

	for _, s := range named.List {
		row := newSequenceRow(s, d.Now)
		says := map[string]string{bad: " is nearly exhausted", warn: " is running low"}[row.State]
		more := strings.TrimSuffix("Values left: "+row.Left+", "+row.End, ", ")
		if row.Ended {
			says = " is exhausted"
			more = strings.TrimSuffix("No values are left for "+row.Column, " for ")
		}

		all = append(all, problem{
			state: row.State,
			says:  s.title() + says,
			more:  more + ". " + row.Advice,
			sql:   row.SQL,
		})
	}

	return all
}

// exhaustionTotal returns an entry that counts the sequences of exhaustionProblems and keyProblems, if there are many.
func exhaustionTotal(d *Data) []problem {
	low := d.Omitted.Low
	for _, s := range d.Sequences {
		if s.KeyLow || s.exhaustionState(d.Now) != good {
			low++
		}
	}

	if low <= namedMax {
		return nil
	}

	return []problem{{
		state: warn,
		says:  "In total, " + count(float64(low)) + " sequences are running low or exhausted",
		link:  warningsLink,
	}}
}

func nearlyFull(used, limit int64) bool {
	return limit > 0 && 100*float64(used) > fairshare.WarnPercent*float64(limit)
}

// shortages returns warnings about this node's disk space, stored data and certificates.
func shortages(d *Data) (all []problem) {
	if d.DiskSize > 0 && float64(d.DiskFree) < min(diskLeft*float64(d.DiskSize), diskMost) {
		all = append(all, newProblem(warn, "The disk is nearly full", "Free space: "+size(float64(d.DiskFree))+"."))
	}
	if nearlyFull(d.TableBytes, d.TableLimit) {
		all = append(all, newProblem(
			warn,
			"Table memory is nearly full",
			"When table memory is full, INSERT fails. Sequences are not affected.",
		))
	}
	if nearlyFull(d.KeyBytes, d.KeyLimit) {
		all = append(all, newProblem(
			warn,
			"Key memory is nearly full",
			"Key memory (--key-memory) holds the per-key counters of sequences. When it is full, nextval calls with a new key or a new request ID fail.",
		))
	}
	if nearlyFull(d.CatalogBytes, d.CatalogLimit) {
		all = append(all, newProblem(
			warn,
			"Catalog memory is nearly full",
			"Catalog memory (--catalog-memory) limits object definitions, and the number of sequences in all databases. When it is full, CREATE fails.",
		))
	}

	for _, c := range d.Certificates {
		left := c.Ends.Sub(d.Now)
		switch {
		case left <= 0:
			all = append(all, newProblem(bad, "The certificate for "+c.For+" or its CA has expired", ""))
		case left < certificateLeft:
			all = append(all, newProblem(warn, "The certificate for "+c.For+" or its CA expires in "+span(left), ""))
		}
	}

	return all
}
