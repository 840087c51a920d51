package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"seqd/engine/fairshare"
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

// problem is an entry of the summary, with a state, a headline and an optional detail.
type problem struct{ state, says, more string }

func severity(state string) int { return slices.Index([]string{good, warn, bad}, state) }

// summarize uses the most severe problem as the headline and lists the others as details.
func (v *page) summarize(d *Data) {
	all := problems(d, v)
	slices.SortStableFunc(all, func(a, b problem) int { return severity(b.state) - severity(a.state) })
	v.State = good
	v.Headline = "Healthy"
	if len(all) > 0 {
		v.State = all[0].state
		v.Headline = all[0].says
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
		v.Details = append(v.Details, fmt.Sprintf("%s is the leader of a %d-node cluster.",
			d.name(d.Leader), len(d.Nodes)))
		if d.UnavailableReason == "" && slices.ContainsFunc(d.Nodes, func(n Node) bool { return n.Away }) {
			v.Details = append(v.Details, "The cluster still has a quorum.")
		}
	default:
		v.Details = append(v.Details, "This server is running as a single node.")
	}
}

func problems(d *Data, v *page) (all []problem) {
	add := func(state, says, more string) { all = append(all, problem{state, says, more}) }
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

	for _, s := range v.Sequences[:min(len(v.Sequences), namedMax)] {
		if s.Ended {
			add(bad, "Sequence "+s.Name+" is exhausted",
				strings.TrimSuffix("No values are left for "+s.Column, " for ")+".")
			continue
		}
		says := map[string]string{bad: " is nearly exhausted", warn: " is running low"}[s.State]
		if says != "" {
			add(s.State, "Sequence "+s.Name+says, strings.TrimSuffix("Values left: "+s.Left+", "+s.End, ", ")+".")
		}
	}

	low := 0
	for i := range d.Sequences {
		if d.Sequences[i].exhaustionState(d.Now) != good {
			low++
		}
	}

	if low > namedMax {
		add(warn, "In total, "+count(float64(low))+" sequences are running low or exhausted",
			"Query seqd.stat_sequences() for the full list.")
	}

	return slices.Concat(all, d.Archive.problems(), keyProblems(d), kindProblems(d), v.offline.problems(), shortages(d))
}

func nearlyFull(used, limit int64) bool {
	return limit > 0 && 100*float64(used) > fairshare.WarnPercent*float64(limit)
}

// shortages returns warnings about this node's disk space, stored data and certificates.
func shortages(d *Data) (all []problem) {
	if d.DiskSize > 0 && float64(d.DiskFree) < min(diskLeft*float64(d.DiskSize), diskMost) {
		all = append(all, problem{warn, "The disk is nearly full", "Free space: " + size(float64(d.DiskFree)) + "."})
	}
	if nearlyFull(d.TableBytes, d.TableLimit) {
		all = append(all, problem{
			warn,
			"Table memory is nearly full",
			"When table memory is full, INSERT fails. Sequences are not affected.",
		})
	}
	if nearlyFull(d.KeyBytes, d.KeyLimit) {
		all = append(all, problem{
			warn,
			"Key memory is nearly full",
			"Key memory (--key-memory) holds the per-key counters of sequences. When it is full, nextval calls with a new key or a new request ID fail.",
		})
	}
	if nearlyFull(d.CatalogBytes, d.CatalogLimit) {
		all = append(all, problem{
			warn,
			"Catalog memory is nearly full",
			"Catalog memory (--catalog-memory) limits object definitions, and the number of sequences in all databases. When it is full, CREATE fails.",
		})
	}

	for _, c := range d.Certificates {
		left := c.Ends.Sub(d.Now)
		switch {
		case left <= 0:
			all = append(all, problem{bad, "The certificate for " + c.For + " or its CA has expired", ""})
		case left < certificateLeft:
			all = append(all, problem{warn, "The certificate for " + c.For + " or its CA expires in " + span(left), ""})
		}
	}

	return all
}
