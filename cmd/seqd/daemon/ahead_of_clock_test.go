package daemon

import (
	"bytes"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/engine/sequence/timeorder"
)

func TestWarningsForTimeOrderedSequence(t *testing.T) {
	s := startSQL(t)
	layout := timeorder.Layout{Epoch: timeorder.DefaultEpoch, Shift: 22}
	floor := func(d time.Duration) int64 {
		v, _ := layout.Floor(time.Now().Add(d).UnixMilli())
		return v
	}

	const day = 24 * time.Hour
	s.connect("postgres").Exec(fmt.Sprintf(`CREATE SEQUENCE events MAXVALUE %d;
		SECURITY LABEL FOR seqd ON SEQUENCE events IS 'values=time shift=22'`, floor(400*day)))

	db, _ := s.member.node.Catalog().Database("postgres")
	use := engine.SequenceUse{Since: time.Now().UnixMicro(), Position: engine.Position{Epoch: math.MaxInt64}}
	for seq := range db.Sequences {
		use.ID = engine.SequenceID{Database: db.OID, Sequence: seq.OID}
	}

	var log bytes.Buffer
	f := &exhaustionMonitor{
		uses:       func(engine.OID) []engine.SequenceUse { return []engine.SequenceUse{use} },
		replicated: s.member.node.Replicated,
		catalog:    s.member.node.Catalog,
		leads:      func() bool { return true },
		warned:     func(engine.SequenceID, uint64) {},
		within:     401 * day,
		log:        slog.New(slog.NewTextHandler(&log, nil)),
		restored:   s.member.node.RestoredFromArchive,
		started:    time.Now(),
	}

	for i, c := range []struct {
		ahead    time.Duration
		warnings int
	}{{time.Second, 0}, {time.Hour, 1}, {time.Hour, 0}, {-time.Hour, 0}, {4 * time.Minute, 1}} {
		log.Reset()
		use.Position.State = sequence.State{LastValue: floor(c.ahead), IsCalled: true}
		f.expires = time.Time{}
		f.warnAhead()
		if strings.Count(log.String(), "ahead of the clock") != c.warnings {
			t.Errorf("step %d: want %d warnings, got:\n%s", i, c.warnings, &log)
		}
	}

	// A restore explains five minutes, and this margin another ten.
	f.restored = func() (uint64, bool) { return 600_000 << 22, true }
	for ahead, want := range map[time.Duration]bool{14 * time.Minute: false, 16 * time.Minute: true} {
		log.Reset()
		use.Position.State.LastValue = floor(ahead)
		f.expires = time.Time{}
		f.ahead = nil
		f.started = time.Now()
		f.warnAhead()
		if (log.Len() > 0) != want {
			t.Errorf("%v ahead after a restore: the log has %q", ahead, &log)
		}
	}

	// The clock exhausts the sequence, although it has never been used.
	use.Position.State = sequence.State{LastValue: 1}
	f.expires = time.Time{}
	f.warn()
	if !strings.Contains(log.String(), "sequence is nearly exhausted") {
		t.Errorf("no exhaustion warning:\n%s", &log)
	}
}
