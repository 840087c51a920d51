package daemon

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/daemon/admin"
	"seqd/engine"
	"seqd/engine/sql/parser"
)

// exhaustionMonitor finds sequences that are close to exhaustion. On the leader, it logs warnings about them and
// provides the metrics for the most used and the busiest sequences.
type exhaustionMonitor struct {
	uses    func(database engine.OID) []engine.SequenceUse
	catalog func() *engine.Catalog
	leads   func() bool
	warned  func(id engine.SequenceID, left uint64) // Stores SequenceUse.Warned.
	used    float64                                 // Warning threshold as the used fraction of a sequence; 0 disables it.
	within  time.Duration                           // Warning threshold as the time until exhaustion; 0 disables it.
	log     *slog.Logger
	swept   int // Number of catalog sequences that the next sweep skips.

	mu   sync.Mutex
	at   time.Time // When list was computed.
	list []fillLevel
}

// fillLevel describes how close a sequence is to exhaustion.
type fillLevel struct {
	engine.SequenceUse
	engine.Room
	database, schema, name string
	seq                    *engine.Sequence
	by                     string        // Source of the limit: MAXVALUE, MINVALUE or a column.
	lasts                  time.Duration // Estimated time until exhaustion; 0 if unknown.
	nearlyExhausted        bool          // The sequence has passed a warning threshold.
	exhausted              bool          // The sequence has no values left.
}

const (
	// checkInterval is the interval between checks for warnings. levelsMaxAge is how long a computed list of levels
	// is reused.
	checkInterval = time.Minute
	levelsMaxAge  = 5 * time.Second
	// minRateHistory is how long a sequence must be observed before its rate is used to predict exhaustion.
	minRateHistory = time.Hour
	// The metrics include the shownSequences most used sequences, as many of the busiest, and up to shownEnding
	// sequences that have passed a warning threshold.
	shownSequences = 10
	shownEnding    = 1000
	// maxWarnings is the maximum number of sequences that one check logs individually.
	maxWarnings = 20
)

// monitorExhaustion starts an exhaustionMonitor, which runs until m is closed.
func monitorExhaustion(cfg *config.Serve, m *member, logger *slog.Logger) *exhaustionMonitor {
	f := &exhaustionMonitor{
		uses: m.usage.List, catalog: m.node.Catalog, leads: m.node.Serving, warned: m.usage.Warned,
		used: float64(cfg.WarnUsed) / 100, within: cfg.WarnEnding, log: logger,
	}
	go f.run(m)
	return f
}

// run checks the sequences periodically while this node is the leader. It returns when m is closed.
func (f *exhaustionMonitor) run(m *member) {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if f.leads() {
				f.sweep(m, maxSwept)
				f.warn()
			}
		case <-m.closing.Done():
			return
		}
	}
}

// levels returns the sequences in use, most used first. It returns nil on a follower.
func (f *exhaustionMonitor) levels() []fillLevel {
	if !f.leads() {
		return nil
	}
	return f.known()
}

// known is like levels, but also works on a follower, where it uses the statistics received from the leader.
func (f *exhaustionMonitor) known() []fillLevel {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.list) > 0 && time.Since(f.at) < levelsMaxAge {
		return f.list
	}
	catalog, now := f.catalog(), time.Now().UnixMicro()
	f.list = nil
	for _, u := range f.uses(0) {
		db, ok := catalog.DatabaseByOID(u.ID.Database)
		if !ok {
			continue
		}
		seq, ok := db.SequenceByOID(u.ID.Sequence)
		if !ok {
			continue
		}
		schema, _ := db.SchemaByOID(seq.Schema)
		l := fillLevel{SequenceUse: u, Room: db.RoomOf(seq, u.Position.State), seq: seq, database: db.Name, schema: schema.Name, name: seq.Name}
		l.by = l.Room.By(db, seq)
		if seconds, ends := l.TimeLeft(&u); ends {
			l.lasts = time.Duration(min(seconds*float64(time.Second), math.MaxInt64/2))
		}
		soon := l.lasts > 0 && l.lasts < f.within && now-u.Since > minRateHistory.Microseconds()
		l.exhausted = l.Ends && l.Left == 0
		l.nearlyExhausted = soon || f.full(l.Room)
		f.list = append(f.list, l)
	}
	slices.SortStableFunc(f.list, func(a, b fillLevel) int {
		return cmp.Or(cmp.Compare(b.gone(), a.gone()), cmp.Compare(a.Left, b.Left))
	})
	f.at = time.Now()
	return f.list
}

// full reports whether a sequence has used enough of its values for a warning, regardless of its rate.
func (f *exhaustionMonitor) full(r engine.Room) bool {
	return r.Ends && (f.used > 0 && r.Used >= f.used || r.Left == 0 && f.within > 0)
}

// gone returns the fraction of values that is permanently used. It is 0 for a sequence that cycles.
func (l *fillLevel) gone() float64 {
	if !l.Ends {
		return 0
	}
	return l.Used
}

// warn logs each sequence that has passed a threshold. It logs a sequence again only when half of the remaining
// values have been used, and when it is exhausted.
//
// SequenceUse.Warned is the number of values left at the last warning plus one, so that 0 means no warning.
func (f *exhaustionMonitor) warn() {
	due := 0
	for _, l := range f.levels() {
		switch {
		case l.nearlyExhausted && (l.Warned == 0 || l.Left < (l.Warned-1)/2 || l.exhausted && l.Warned != 1):
			f.warned(l.ID, l.Left+1)
			if due++; due > maxWarnings {
				continue
			}
			args := []any{"database", l.database, "sequence", l.title(), "used", fmt.Sprintf("%.1f%%", 100*l.Used), "values_left", l.Left, "limit", l.by}
			if l.lasts > 0 {
				args = append(args, "exhausted_at", time.Now().Add(l.lasts).Format(time.DateOnly))
			}
			args = append(args, "remedy", l.remedy())
			if l.exhausted {
				f.log.Error("sequence is exhausted", args...)
			} else {
				f.log.Warn("sequence is nearly exhausted", args...)
			}
		case l.Warned == 0 || l.Left <= 2*l.Warned:
		case l.nearlyExhausted:
			f.warned(l.ID, l.Left+1) // The sequence has gained values since the last warning.
		default:
			f.warned(l.ID, 0)
		}
	}
	if due > maxWarnings {
		f.log.Warn("too many sequences are exhausted or nearly exhausted to log each one", "not_logged", due-maxWarnings, "remedy", "query seqd.stat_sequences() for the full list")
	}
}

func (l *fillLevel) title() string {
	return parser.QuoteIdent(l.schema) + "." + parser.QuoteIdent(l.name)
}

// remedy returns advice on how to give the sequence more values, as SQL where possible.
func (l *fillLevel) remedy() string {
	switch widest := l.seq.Params.Type.Max(); {
	case l.Column != 0:
		return "change the type of the column to bigint in every database that has the column, and change the sequence to bigint"
	// AS bigint raises the limit only if it is the type's own.
	case widest < math.MaxInt64 && (l.Limit == widest || l.Limit == -widest-1):
		return "ALTER SEQUENCE " + l.title() + " AS bigint, if the columns that use it can hold the values"
	case l.Limit < math.MaxInt64 && l.seq.Params.Increment > 0:
		return "ALTER SEQUENCE " + l.title() + " NO MAXVALUE, if the columns that use it can hold the values"
	case l.Limit > math.MinInt64 && l.seq.Params.Increment < 0:
		return "ALTER SEQUENCE " + l.title() + " NO MINVALUE, if the columns that use it can hold the values"
	}
	return "the sequence's limit cannot be raised any further; find out what is consuming so many values"
}

// metrics returns the sequences that have passed a warning threshold, the most used and the busiest ones. ending is
// the total number that have passed a threshold.
func (f *exhaustionMonitor) metrics() (list []admin.Sequence, ending int) {
	levels := slices.Clone(f.levels())
	chosen := map[engine.SequenceID]bool{}
	choose := func(levels []fillLevel, n int) {
		for _, l := range levels[:min(n, len(levels))] {
			if !chosen[l.ID] {
				chosen[l.ID] = true
				list = append(list, admin.Sequence{Database: l.database, Schema: l.schema, Name: l.name,
					Used: l.Used, Left: l.Left, PerSecond: l.Minute, Lasts: l.lasts, Ending: l.nearlyExhausted, Ended: l.exhausted})
			}
		}
	}
	soon := slices.DeleteFunc(slices.Clone(levels), func(l fillLevel) bool { return !l.nearlyExhausted })
	choose(soon, shownEnding)
	choose(levels, shownSequences)
	slices.SortStableFunc(levels, func(a, b fillLevel) int { return cmp.Compare(b.Minute, a.Minute) })
	choose(levels, shownSequences)
	return list, len(soon)
}
