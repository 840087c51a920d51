package console

import (
	"cmp"
	"time"
)

// Offline describes how long this node can serve a sequence without a leader. It is zero for a sequence without the
// label option offline.
type Offline struct {
	Period    time.Duration // The value of the option.
	Remaining time.Duration // Time until the offline lease expires or the node cache is empty.
	Lasts     time.Duration // Time until the node cache is empty.
	TooSmall  bool          // A limit keeps the node cache from lasting for the period.
}

// timeLeft formats the remaining offline time. It rounds, because a lease that was just renewed is always slightly
// shorter than the period.
func timeLeft(d time.Duration) string {
	if d >= time.Second {
		d = d.Round(time.Second)
	}
	if d <= 0 {
		return "0 s"
	}

	return span(d)
}

// describeOffline fills in the parts of a row that describe an offline sequence.
func (v *sequenceRow) describeOffline(o Offline) {
	if o.Period == 0 {
		return
	}

	v.Offline = "offline time " + timeLeft(o.Remaining) + " of " + span(o.Period)
	if o.TooSmall && v.Notice == "" {
		v.Notice = "This node's cached values last only " + timeLeft(o.Lasts)
		v.NoticeState = warn
	}
}

// offlineSummary describes all offline sequences.
type offlineSummary struct {
	least    *Sequence // The sequence with the least remaining time; nil if there are no offline sequences.
	served   int64     // Number of sequences with remaining time.
	total    int64
	tooSmall group
}

func summarizeOffline(d *Data) (o offlineSummary) {
	for _, s := range d.Sequences {
		if s.Offline.Period == 0 {
			continue
		}

		o.total++
		if s.Offline.Remaining > 0 {
			o.served++
		}
		if o.least == nil ||
			cmp.Or(cmp.Compare(s.Offline.Remaining, o.least.Offline.Remaining), byName(s, o.least)) < 0 {
			o.least = s
		}
		if s.Offline.TooSmall {
			o.tooSmall.add(s)
		}
	}

	return o
}

// duringOutage returns the summary's entry that says what the node can still serve while the cluster is unavailable.
func (o *offlineSummary) duringOutage() []problem {
	switch {
	case o.total == 0:
		return nil
	case o.served == o.total:
		return []problem{newProblem(
			warn,
			"This node can serve its offline sequences for another "+timeLeft(o.least.Offline.Remaining),
			"",
		)}
	}

	return []problem{newProblem(warn, "This node can no longer serve "+count(float64(o.total-o.served))+
		" of "+counted(o.total, "offline sequence"),
		"For sequence "+visible(o.least.Name)+
			", this node has no cached values, or its permission to use them without a leader (the offline lease) has expired.")}
}

// problems returns the summary's entry for node caches that are too small.
func (o *offlineSummary) problems() []problem {
	if o.tooSmall.size == 0 {
		return nil
	}

	s := o.tooSmall.first
	return []problem{newProblem(warn, o.tooSmall.are()+" short of values for the offline period",
		"Without a leader, this node's cached values of "+visible(s.Name)+
			" would last "+timeLeft(s.Offline.Lasts)+" instead of "+span(s.Offline.Period)+
			". Raise --prelog-max, extend the sequence's range, or shorten its option offline.")}
}
