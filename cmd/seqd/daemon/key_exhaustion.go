package daemon

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"seqd/cmd/seqd/daemon/admin"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/oneproc"
	"seqd/server/sql/parser"
)

// Every node reads all keys in the background, so a metrics scrape and the web console read none. After each scan, it
// pauses for keyScanPause times the scan's duration, and for at least keyScanInterval.
const (
	keyScanInterval = 5 * time.Second
	keyScanPause    = 200
)

// keySource provides the keys of a node.
type keySource interface {
	KeyOverview() *engine.KeyOverview
	ScanKeys(id engine.SequenceID, position uint64, visit func(last int64)) (next uint64)
	Serving() bool
	CaughtUp() bool
}

// keyMonitor finds the key of each sequence that is closest to exhaustion. Keys are user data, so its metrics and
// warnings name only the sequence.
type keyMonitor struct {
	source keySource
	full   func(engine.Room) bool // Reports whether a key has passed the warning threshold.
	log    *slog.Logger
	// warned has the number of values that were left at the last warning for each sequence.
	warned map[engine.SequenceID]uint64
	levels atomic.Pointer[[]keyLevel] // The result of the last scan.
}

// keyLevel describes the key of a sequence that is closest to exhaustion.
type keyLevel struct {
	admin.Sequence
	id    engine.SequenceID
	state sequence.State
}

// run scans the keys periodically. It returns when done is closed.
func (k *keyMonitor) run(done <-chan struct{}) {
	for pause := keyScanInterval; ; {
		select {
		case <-done:
			return
		case <-time.After(pause):
		}
		began := time.Now()
		work := &oneproc.Background{}
		k.scan(work)
		pause = max(keyScanInterval, keyScanPause*(time.Since(began)-work.Slept()))
	}
}

// scan reads all keys. On the leader, it also logs warnings.
func (k *keyMonitor) scan(work *oneproc.Background) {
	var levels []keyLevel
	k.source.KeyOverview().Each(func(db *engine.Database, seq *engine.Sequence, state engine.KeyState) {
		if state.Keys == 0 {
			return
		}

		id := engine.SequenceID{Database: db.OID, Sequence: seq.OID}
		last, found := k.furthestKey(id, seq.Params.Increment > 0, work)
		at := sequence.State{LastValue: last, IsCalled: true}
		if room := db.RoomOf(seq, at); found && room.Ends {
			schema, _ := db.SchemaByOID(seq.Schema)
			levels = append(levels, keyLevel{
				id:       id,
				state:    at,
				Database: db.Name,
				Schema:   schema.Name,
				Name:     seq.Name,
				Used:     room.Used,
				Left:     room.Left,
				Ending:   k.full(room),
			})
		}
	})

	slices.SortFunc(levels, func(a, b keyLevel) int {
		return cmp.Or(cmp.Compare(b.Used, a.Used), cmp.Compare(a.id.Database, b.id.Database),
			cmp.Compare(a.id.Sequence, b.id.Sequence))
	})

	k.levels.Store(&levels)
	if k.source.Serving() {
		k.warn(levels)
	}
}

// scannedLevels returns the result of the last scan, sorted by the fraction of values used, highest first.
func (k *keyMonitor) scannedLevels() []keyLevel {
	if levels := k.levels.Load(); levels != nil {
		return *levels
	}
	return nil
}

// furthestKey returns the last value of the key that has advanced furthest.
func (k *keyMonitor) furthestKey(
	id engine.SequenceID, ascending bool, work *oneproc.Background,
) (last int64, found bool) {
	visit := func(v int64) {
		if !found || (v > last) == ascending {
			last = v
			found = true
		}
	}

	for position := uint64(0); ; {
		work.Step()
		position = k.source.ScanKeys(id, position, visit)
		if position == 0 {
			return last, found
		}
	}
}

// warn logs a warning for each sequence with a nearly exhausted key, and again whenever the number of remaining values
// has halved. It defers all but maxWarnings of the warnings to later scans.
func (k *keyMonitor) warn(levels []keyLevel) {
	warned := map[engine.SequenceID]uint64{}
	logged := 0
	for _, l := range levels {
		if !l.Ending {
			continue
		}

		before, known := k.warned[l.id]
		if (!known || (l.Left <= before/2 && before > 0)) && logged < maxWarnings {
			k.log.Warn("key is exhausted or nearly exhausted",
				"database", l.Database, "sequence", parser.QuoteIdent(l.Schema)+"."+parser.QuoteIdent(l.Name),
				"used", fmt.Sprintf("%.1f%%", 100*l.Used), "values_left", l.Left,
				"remedy", "query sequence_keys to find the key whose counter is near the limit, and extend the sequence's range with ALTER SEQUENCE")
			warned[l.id] = l.Left
			logged++
		} else if known {
			warned[l.id] = max(before, l.Left)
		}
	}

	k.warned = warned
}

// metrics returns the result of the last scan, which is empty on a follower, and the current number of suspended
// sequences for each cause.
func (k *keyMonitor) metrics() (furthest []admin.Sequence, suspended []admin.Suspended) {
	counts := map[engine.Cause]int{}
	if k.source.CaughtUp() { // Until then, a suspension may come from an old snapshot.
		k.source.KeyOverview().Each(func(_ *engine.Database, _ *engine.Sequence, state engine.KeyState) {
			counts[state.Missing.Cause()]++
		})
	}

	for _, c := range engine.Causes {
		suspended = append(suspended, admin.Suspended{Missing: c.Missing(), Cause: string(c), Count: counts[c]})
	}

	if k.source.Serving() {
		for i, l := range k.scannedLevels() {
			if i < shownSequences || (l.Ending && i < shownEnding) {
				furthest = append(furthest, l.Sequence)
			}
		}
	}

	return furthest, suspended
}
