package console

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestOfflineSummary(t *testing.T) {
	const period = 30 * time.Second
	healthy := Offline{Period: period, Remaining: period - 200*time.Millisecond, Lasts: 35 * time.Second}
	for _, c := range []struct {
		name, leader, reason string
		offline              Offline
		headline, detail     string
		figure               string
	}{
		{"healthy", "a", "", healthy, "Healthy", "", "30 s"},
		{"awaiting a refill", "a", "", Offline{Period: period}, "Healthy", "", "0 s"},
		{"too small", "a", "",
			Offline{Period: period, Remaining: 4 * time.Second, Lasts: 4 * time.Second, TooSmall: true},
			"Sequence z in database d is short of values for the offline period",
			"would last 4 s instead of 30 s", "4 s"},
		{"election", "", "", Offline{Period: period, Remaining: 28 * time.Second}, "There is no leader",
			"only offline sequences return values", "28 s"},
		{"no quorum", "", "no quorum", Offline{Period: period, Remaining: 12 * time.Second},
			"This node cannot serve clients", "can serve its offline sequences for another 12 s", "12 s"},
		{"expired", "", "no quorum", Offline{Period: period}, "This node cannot serve clients",
			"can no longer serve 1 of 100 offline sequences", "0 s"},
	} {
		others := slices.Repeat([]*Sequence{{Name: "a", Left: 1e9, PerSecond: 1, Offline: healthy}}, 99)
		v := newPage(&Data{
			Now:               now,
			Node:              "a",
			Leader:            c.leader,
			UnavailableReason: c.reason,
			Sequences:         append(others, &Sequence{Database: "d", Name: "z", Left: 1e18, Offline: c.offline}),
		}, Query{}, rates{})
		if v.Headline != c.headline || !strings.Contains(detailsOf(v), c.detail) ||
			!slices.Contains(v.Figures, figure{"Offline time", c.figure, "on this node"}) {
			t.Errorf("%s: %q, %q, %v", c.name, v.Headline, v.Details, v.Figures)
		}

		listed := slices.ContainsFunc(v.Sequences, func(r sequenceRow) bool { return r.Name == "z" })
		if c.offline.TooSmall && !listed {
			t.Errorf("%s: the sequence in the headline is not listed", c.name)
		}
	}
}

func TestNoOfflineSequences(t *testing.T) {
	d := busy()
	d.Leader = ""
	if page := fetch(t, served(t, func() *Data { return d }).URL); strings.Contains(strings.ToLower(page), "offline") {
		t.Errorf("the page mentions the option, although no sequence has it:\n%s", page)
	}
}

func TestOfflineNamesAreEscaped(t *testing.T) {
	for leader, want := range map[string]string{"a": "cached values of ", "": "For sequence "} {
		d := &Data{
			Now:    now,
			Node:   "a",
			Leader: leader,
			Sequences: []*Sequence{{
				Name:    evil + "\u202e",
				Left:    1e9,
				Offline: Offline{Period: time.Minute, TooSmall: true},
			}},
		}
		text, names := elements(t, fetch(t, served(t, func() *Data { return d }).URL))
		if !strings.Contains(text, want+evil+`\u202E`) || names["script"] != 1 || names["img"] != 0 {
			t.Errorf("elements %v in:\n%s", names, text)
		}
	}
}
