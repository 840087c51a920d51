package skip

import (
	"strings"
	"testing"
	"time"

	"seqd/engine"
	"seqd/engine/sequence/timeorder"
)

func TestTimeOrderedSequence(t *testing.T) {
	layout := timeorder.Layout{Epoch: timeorder.DefaultEpoch, Shift: 12}
	written := now.Add(-time.Hour)
	zero := uint64(0)
	for _, c := range []struct {
		name          string
		position, now time.Time
		steps         *uint64
		want          time.Time // time that the position encodes afterward
		reason        string
	}{
		{"on time", written.Add(time.Second), now, nil, now.Add(time.Second), ""},
		{"on time, --skip 0", written, now, &zero, written, ""},
		{"ahead of the clock", now.Add(time.Hour), now, nil, now.Add(time.Hour + 2*time.Second), "ahead_of_clock"},
		{"ahead of the clock, --skip 0", now, now, &zero, now, "ahead_of_clock"},
		{"this clock is behind", written, written.Add(-time.Hour), nil, written.Add(2 * time.Second), "ahead_of_clock"},
		{"this clock is beyond the limit", written, now.AddDate(100, 0, 0), nil,
			written.Add(2 * time.Second), "exhausted"},
	} {
		p := ascending
		p.Max = 1<<53 - 1
		last, _ := layout.Floor(c.position.UnixMilli())
		s := newStore(t, p, last, []string{"s"})
		tx := engine.Begin(s.Catalog(), first.Database, nil)
		def, _ := tx.Database().SequenceByOID(first.Sequence)
		next := *def
		next.Options = &engine.LabelOptions{
			Values:    engine.TimeValues,
			TimeEpoch: layout.Epoch,
			Shift:     layout.Shift}

		pos, _ := s.Position(first)
		if err := tx.SetOptions(&next, pos); err != nil {
			t.Fatal(err)
		}
		if r := s.Apply(1<<21, tx.Commit()); r.Err != nil {
			t.Fatal(r.Err)
		}

		// The estimate for this rate is the number of values in two seconds.
		rates := []engine.SequenceRate{{ID: first, Burst: 1000 << layout.Shift, Observed: 1e6}}
		r := Plan{Steps: c.steps, Rates: rates, Written: written, Now: c.now}.Apply(s, 1<<22)
		at, _ := s.Position(first)
		if got := time.UnixMilli(layout.Time(at.State.LastValue + 1)); !got.Equal(c.want) {
			t.Errorf("%s: the sequence continues at %v, want %v", c.name, got, c.want)
		}

		list := checklist(t, r)
		if listed := strings.Contains(list, c.reason+"\ta\t"); listed != (c.reason != "") {
			t.Errorf("%s: want the reason %q in\n%s", c.name, c.reason, list)
		}

		text := r.String()
		if c.steps == nil &&
			!strings.Contains(text, "Advanced 1 time-ordered sequence to the current time\nAdvanced 1 sequence by") {
			t.Errorf("%s:\n%s", c.name, text)
		}
	}
}
