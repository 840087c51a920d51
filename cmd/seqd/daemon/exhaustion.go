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

// fullness finds, on the node that leads, the sequences that will have no more values soon. It warns of
// them in the log, and has the metrics of the fullest and the busiest ones.
type fullness struct {
	uses    func(database engine.OID) []engine.SequenceUse
	catalog func() *engine.Catalog
	leads   func() bool
	warned  func(id engine.SequenceID, left uint64) // remembers what was left when it was warned of
	used    float64                                 // the share from which on a sequence is nearly full; 0: never
	within  time.Duration                           // a sequence that ends sooner ends soon; 0: never
	log     *slog.Logger
	swept   int // how many sequences of the catalog lie before the next sweep

	mu   sync.Mutex
	at   time.Time // when list was made
	list []fillLevel
}

// fillLevel is how full a sequence is.
type fillLevel struct {
	engine.SequenceUse
	engine.Room
	database, schema, name string
	seq                    *engine.Sequence
	by                     string        // what sets the limit
	lasts                  time.Duration // until no value is left; 0: nobody can tell
	ending                 bool          // it is past a threshold
	ended                  bool          // no value is left
}

const (
	// fullnessEvery is how often sequences are looked at for warnings, and fullnessAge how old the
	// metrics may be.
	fullnessEvery = time.Minute
	fullnessAge   = 5 * time.Second
	// A rate foretells an end only after it was watched for rateKnown.
	rateKnown = time.Hour
	// shownSequences is how many of the fullest and of the busiest sequences the metrics have, and shownEnding
	// of those that end soon.
	shownSequences = 10
	shownEnding    = 1000
	// warnedMost is how many sequences get a line of their own in the log at one look.
	warnedMost = 20
)

// watchFullness watches the sequences of a node until it is closed.
func watchFullness(cfg *config.Serve, m *member, logger *slog.Logger) *fullness {
	f := &fullness{
		uses: m.usage.List, catalog: m.node.Catalog, leads: m.node.Serving, warned: m.usage.Warned,
		used: float64(cfg.WarnUsed) / 100, within: cfg.WarnEnding, log: logger,
	}
	go f.watch(m)
	return f
}

// watch looks now and then until the node is closed.
func (f *fullness) watch(m *member) {
	tick := time.NewTicker(fullnessEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if f.leads() {
				f.sweep(m, sweptMost)
				f.warn()
			}
		case <-m.closing.Done():
			return
		}
	}
}

// levels returns the sequences in use, the fullest first. It is empty on nodes that don't lead.
func (f *fullness) levels() []fillLevel {
	if !f.leads() {
		return nil
	}
	return f.known()
}

// known is levels on any node. One that does not lead knows what the leader has told it.
func (f *fullness) known() []fillLevel {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.list) > 0 && time.Since(f.at) < fullnessAge {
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
		if seconds, ends := l.Lasts(&u); ends {
			l.lasts = time.Duration(min(seconds*float64(time.Second), math.MaxInt64/2))
		}
		soon := l.lasts > 0 && l.lasts < f.within && now-u.Since > rateKnown.Microseconds()
		l.ended = l.Ends && l.Left == 0
		l.ending = soon || f.full(l.Room)
		f.list = append(f.list, l)
	}
	slices.SortStableFunc(f.list, func(a, b fillLevel) int {
		return cmp.Or(cmp.Compare(b.gone(), a.gone()), cmp.Compare(a.Left, b.Left))
	})
	f.at = time.Now()
	return f.list
}

// full tells whether a sequence is worth a warning, whatever its rate is.
func (f *fullness) full(r engine.Room) bool {
	return r.Ends && (f.used > 0 && r.Used >= f.used || r.Left == 0 && f.within > 0)
}

// gone is the share that is used for good, which is none of a sequence that begins again.
func (l *fillLevel) gone() float64 {
	if !l.Ends {
		return 0
	}
	return l.Used
}

// warn writes a line to the log for each sequence that has passed a threshold, and then again only when
// half of what was left is gone, and when it has ended. SequenceUse.Warned is one more than what was left.
func (f *fullness) warn() {
	due := 0
	for _, l := range f.levels() {
		switch {
		case l.ending && (l.Warned == 0 || l.Left < (l.Warned-1)/2 || l.ended && l.Warned != 1):
			f.warned(l.ID, l.Left+1)
			if due++; due > warnedMost {
				continue
			}
			args := []any{"database", l.database, "sequence", l.title(), "used", fmt.Sprintf("%.1f %%", 100*l.Used), "left", l.Left, "limit", l.by}
			if l.lasts > 0 {
				args = append(args, "ends", time.Now().Add(l.lasts).Format(time.DateOnly))
			}
			args = append(args, "remedy", l.remedy())
			if l.ended {
				f.log.Error("a sequence has ended: it has no value left", args...)
			} else {
				f.log.Warn("a sequence ends soon", args...)
			}
		case l.Warned == 0 || l.Left <= 2*l.Warned:
		case l.ending:
			f.warned(l.ID, l.Left+1) // somebody has made some room
		default:
			f.warned(l.ID, 0)
		}
	}
	if due > warnedMost {
		f.log.Warn("more sequences end soon, or have ended", "count", due-warnedMost, "remedy", "seqd.stat_sequences() lists them")
	}
}

func (l *fillLevel) title() string {
	return parser.QuoteIdent(l.schema) + "." + parser.QuoteIdent(l.name)
}

// remedy returns the SQL that makes room, or what else helps.
func (l *fillLevel) remedy() string {
	switch widest := l.seq.Params.Type.Max(); {
	case l.Column != 0:
		return "give the column the type bigint, in every database that has it, and the sequence, too"
	case widest < math.MaxInt64 && (l.Limit == widest || l.Limit == -widest-1): // any other limit would stay
		return "ALTER SEQUENCE " + l.title() + " AS bigint, if its columns have room"
	case l.Limit < math.MaxInt64 && l.seq.Params.Increment > 0:
		return "ALTER SEQUENCE " + l.title() + " NO MAXVALUE, if its columns have room"
	case l.Limit > math.MinInt64 && l.seq.Params.Increment < 0:
		return "ALTER SEQUENCE " + l.title() + " NO MINVALUE, if its columns have room"
	}
	return "find out who uses so many values"
}

// metrics returns the sequences that end soon, the fullest and the busiest, and how many end soon.
func (f *fullness) metrics() (list []admin.Sequence, ending int) {
	levels := slices.Clone(f.levels())
	chosen := map[engine.SequenceID]bool{}
	choose := func(levels []fillLevel, n int) {
		for _, l := range levels[:min(n, len(levels))] {
			if !chosen[l.ID] {
				chosen[l.ID] = true
				list = append(list, admin.Sequence{Database: l.database, Schema: l.schema, Name: l.name,
					Used: l.Used, Left: l.Left, PerSecond: l.Minute, Lasts: l.lasts, Ending: l.ending, Ended: l.ended})
			}
		}
	}
	soon := slices.DeleteFunc(slices.Clone(levels), func(l fillLevel) bool { return !l.ending })
	choose(soon, shownEnding)
	choose(levels, shownSequences)
	slices.SortStableFunc(levels, func(a, b fillLevel) int { return cmp.Compare(b.Minute, a.Minute) })
	choose(levels, shownSequences)
	return list, len(soon)
}
