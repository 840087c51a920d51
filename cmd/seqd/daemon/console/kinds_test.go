package console

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/browser"
)

// kinds returns data with a sequence of each kind.
func kinds() *Data {
	d := busy()
	d.Nodes = d.Nodes[:2]
	d.Blocks = nil
	d.Events = nil
	d.KeyBytes = 310 << 20
	d.KeyLimit = 1 << 30

	d.Sequences = []*Sequence{
		{Database: "shop", Name: "users", Last: "1234", Left: 9e18, PerSecond: 3},
		{Database: "shop", Name: "events", Kind: TimeOrdered, Last: "262283421412098049",
			Left: 9e18, Used: 0.03, PerSecond: 950,
			ByClock: true, Ends: now.AddDate(67, 6, 0), Ahead: 7300},
		{Database: "shop", Name: "orders", Kind: Shuffled, Last: "100000002", Left: 9e8, PerSecond: 12,
			Offline: Offline{Period: time.Hour, Remaining: 9 * time.Minute, Lasts: 9 * time.Minute, TooSmall: true}},
		{Database: "chat", Name: "messages", Left: 9e18, PerSecond: 4100, Keys: 10_000_000, KeyBytes: 300 << 20},
		{Database: "shop", Name: "mixed", Last: "7", Left: 1000, PerSecond: 500,
			Ends: now.Add(400 * day), Keys: 1, KeyBytes: 200},
		{Database: "shop", Name: "invoices", Kind: Gapless},
		{Database: evil, Name: evil, Left: 9e18, Keys: 1200, Requests: 98_765, KeyBytes: 10 << 20, Suspended: "Why."},
	}

	return d
}

func TestRowsOfEachKind(t *testing.T) {
	text, names := elements(t, fetch(t, served(t, kinds).URL))
	text = strings.Join(strings.Fields(text), " ")
	for _, want := range []string{
		"users plain shop · last value 1,234 3 ",
		"events time-ordered shop · last value 262,283,421,412,098,049 2 hours ahead of the clock 950 per second 9 quintillion left 67 years by the clock",
		"orders shuffled shop · position 100,000,002 offline time 9 min of 60 min This node's cached values last only 9 min 12 per second 900 million",
		"messages per key chat 10 million keys · 300 MiB 4,100 per second separate for each key",
		// The rate of the keys must not shorten the prediction for the sequence's own position.
		"mixed per key shop · counter without a key at 7 1 key · 200 B 500 per second 1,000 left 400 days",
		evil + " per key " + evil +
			" 1,200 keys · 98,765 requests · 10 MiB Suspended: nextval calls that pass a key fail. Why.",
		"Sequence " + evil + " in database " + evil + " is suspended",
		"invoices gapless shop 0 per second separate for each key",
		"Key memory 310 MiB of 1 GiB",
		"Offline time 9 min on this node",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the page lacks %q:\n%s", want, text)
		}
	}

	if names["script"] != 1 || names["img"] != 0 {
		t.Errorf("elements: %v", names)
	}
}

// TestKindsAmongManySequences checks the headline, and that many other sequences do not hide the one that it names.
func TestKindsAmongManySequences(t *testing.T) {
	for _, c := range []struct {
		other, s        Sequence
		state, headline string
	}{
		{Sequence{}, Sequence{Keys: 1}, good, "Healthy"},
		{Sequence{Keys: 9, KeyBytes: 900}, Sequence{Keys: 1, Suspended: "Why.", Cycle: true},
			bad, "Sequence z in database d is suspended"},
		{Sequence{Keys: 1, Suspended: "Why."}, Sequence{Keys: 2, KeyBytes: 1, Suspended: "Why."},
			bad, "Sequence z in database d and 99 others are suspended"},
		{Sequence{Keys: 1, Suspended: "Why."}, Sequence{Last: "9", Ending: true},
			bad, "Sequence z in database d is exhausted"},
		{Sequence{PerSecond: 9}, Sequence{Suspended: "Why.", StopsAllCalls: true},
			bad, "Sequence z in database d is suspended"},
		{Sequence{PerSecond: 9}, Sequence{Suspended: "Why.", KeysInUse: true},
			bad, "Sequence z in database d is suspended"},
		{Sequence{}, Sequence{Suspended: "Why.", PerSecond: 9},
			warn, "Sequence z in database d is suspended without keys"},
		{Sequence{Keys: 9, KeyBytes: 900, KeyLow: true, KeyLeft: 5}, Sequence{Keys: 1, KeyLow: true},
			bad, "Sequence z in database d has an exhausted key"},
		{Sequence{Keys: 9, KeyBytes: 900}, Sequence{Keys: 1, KeyLow: true, KeyLeft: 5},
			warn, "Sequence z in database d has a key that is running low"},
		{Sequence{}, Sequence{Kind: TimeOrdered, Ahead: 60}, warn, "Sequence z in database d is ahead of the clock"},
	} {
		c.other.Name = "a"
		c.other.Left = 1e9
		c.other.PerSecond = 1
		c.s.Name = "z"
		c.s.Database = "d"
		if !c.s.Ending {
			c.s.Left = 1e18
		}

		v := newPage(&Data{
			Now:       now,
			Leader:    "a",
			Node:      "a",
			Sequences: append(slices.Repeat([]*Sequence{&c.other}, 99), &c.s),
		}, Query{}, rates{})
		listed := slices.ContainsFunc(v.Sequences, func(r sequenceRow) bool { return r.Name == "z" })
		if v.State != c.state || v.Headline != c.headline || !listed ||
			len(v.Sequences) > 3*SequencesMax || len(v.Details) > 4 {
			t.Errorf("want %q, got %s %q %q, %d rows, listed: %v",
				c.headline, v.State, v.Headline, v.Details, len(v.Sequences), listed)
		}
	}
}

// TestSummaryOrder checks that a hold has the headline, and that the total follows and counts the warnings about keys.
func TestSummaryOrder(t *testing.T) {
	d := &Data{Now: now, Leader: "a", Hold: true, Omitted: Omitted{Low: 70, LowKeys: 59}, Sequences: []*Sequence{
		{Name: "s", Last: "9", Ending: true},
		{Name: "k", Left: 9, Keys: 1, KeyLow: true, KeyLeft: 1},
	}}

	const want = `^The cluster is on hold .* s in .* is exhausted.* and 59 others each have a key .* In total, 72 `
	if text := summaryOf(d); !regexp.MustCompile(want).MatchString(text) {
		t.Error(text)
	}
}

func TestKeyMemoryWarning(t *testing.T) {
	for used, want := range map[int64]string{80: "Healthy", 81: "Key memory is nearly full"} {
		v := newPage(&Data{Now: now, Leader: "a", Node: "a", KeyBytes: used, KeyLimit: 100}, Query{}, rates{})
		if v.Headline != want {
			t.Errorf("%d%%: %q, want %q", used, v.Headline, want)
		}
	}
}

func TestCatalogMemoryWarning(t *testing.T) {
	for used, want := range map[int64]string{80: "Healthy", 81: "Catalog memory is nearly full"} {
		d := &Data{Now: now, Leader: "a", Node: "a", CatalogBytes: used, CatalogLimit: 100}
		if v := newPage(d, Query{}, rates{}); v.Headline != want {
			t.Errorf("%d%%: %q, want %q", used, v.Headline, want)
		}
	}
}

// checkKindsFit checks that the rows of each kind fit desktop and mobile screens.
func checkKindsFit(t *testing.T, b *browser.Browser) {
	t.Helper()

	s := served(t, kinds)
	for theme, width := range map[string]int64{"light": 1280, "dark": 360} {
		b.Open(s.URL, theme, width)
		b.Picture(fmt.Sprint("console-kinds-", width))
		checkFits(t, b)
	}
}
