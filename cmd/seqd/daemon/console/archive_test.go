package console

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestArchiveSummary(t *testing.T) {
	attached := func(sequence string, lasts float64, problems ...ArchiveProblem) Archive {
		return Archive{
			State:    "attached",
			Attached: true,
			Age:      7 * time.Second,
			Database: "d",
			Sequence: sequence,
			Lasts:    lasts,
			Problems: problems,
		}
	}

	outage := ArchiveProblem{Text: "it is down", Remedy: "Start it.", Outage: true}
	for _, c := range []struct {
		archive          Archive
		summary, figures string
	}{
		{Archive{}, "Healthy This server", "[]"},
		{Archive{State: "attaching", Problems: []ArchiveProblem{{Text: "denied"}}},
			"The archive needs attention Denied.", "[{Archive attaching }]"},
		{attached("small", 0), "Healthy This server",
			"[{Archive age 7 s } {Archive margin under 1 s of an outage for small}]"},
		{attached("", 0, outage), "The archive is unavailable It is down. Start it. This server", "unused"},
		{attached("s", 600, outage), "Sequence s in database d will use up its margin first, in 10 min",
			"10 min of an outage for s"},
		{attached("s\u202e", 0, outage), `Sequence s\u202E in database d has no margin left`, `for s\u202E`},
	} {
		v := newPage(&Data{Now: now, Node: "a", Leader: "a", Archive: c.archive}, Query{}, rates{})
		summary, figures := v.Headline+" "+detailsOf(v), fmt.Sprint(v.Figures[4:])
		if !strings.Contains(summary, c.summary) || !strings.Contains(figures, c.figures) {
			t.Errorf("got %q and %s, want %q and %s", summary, figures, c.summary, c.figures)
		}
	}
}
