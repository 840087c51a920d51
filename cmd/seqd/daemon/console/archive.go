package console

import (
	"strings"
	"time"
)

// Archive describes the cluster's archive. It is zero without one.
type Archive struct {
	State    string // As in "seqd cluster status".
	Attached bool
	Age      time.Duration // Time since the last successful write began.
	// Database and Sequence name the sequence that would use up its margin first, after Lasts seconds. They are empty
	// if no sequence is in use.
	Database, Sequence string
	Lasts              float64
	Problems           []ArchiveProblem
}

// ArchiveProblem is a problem with the archive, as "seqd health" reports it.
type ArchiveProblem struct {
	Text, Remedy string
	Outage       bool // The cluster cannot write to the archive.
}

func (a *Archive) figures() []figure {
	switch {
	case a.State == "":
		return nil
	case !a.Attached:
		return []figure{{"Archive", a.State, ""}}
	}

	margin := figure{"Archive margin", "unused", ""}
	if a.Sequence != "" {
		margin.Value = long(a.Lasts)
		margin.Unit = "of an outage for " + visible(a.Sequence)
	}

	return []figure{{"Archive age", span(a.Age), ""}, margin}
}

// problems returns the summary's entries for the archive. A short margin is harmless while the archive works.
func (a *Archive) problems() (all []problem) {
	for _, p := range a.Problems {
		more := strings.TrimSpace(sentence(p.Text) + " " + p.Remedy)
		if !p.Outage {
			all = append(all, newProblem(warn, "The archive needs attention", more))
			continue
		}

		all = append(all, newProblem(bad, "The archive is unavailable", more))
		switch name := "Sequence " + visible(a.Sequence) + " in database " + visible(a.Database); {
		case a.Sequence == "":
		case a.Lasts == 0:
			all = append(all, newProblem(
				bad,
				name+" has no margin left",
				"It cannot reserve more values until the archive is available.",
			))
		default:
			all = append(all, newProblem(
				warn,
				name+" will use up its margin first, in "+long(a.Lasts)+" at the current rate",
				"",
			))
		}
	}

	return all
}
