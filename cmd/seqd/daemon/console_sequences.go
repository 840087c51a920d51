package daemon

import (
	"cmp"
	"strconv"
	"time"

	"seqd/cmd/seqd/daemon/admin"
	"seqd/cmd/seqd/daemon/console"
	"seqd/engine"
	"seqd/protocol/oneproc"
)

// consoleKinds maps the kinds of the catalog to those of the web console.
var consoleKinds = map[engine.ValueKind]console.Kind{
	engine.TimeValues:     console.TimeOrdered,
	engine.ShuffledValues: console.Shuffled,
}

// sequenceFinder collects the sequences for one page of the web console. It reads only this node's copy of the catalog
// and the statistics, so it needs no leader.
type sequenceFinder struct {
	*runningServer
	catalog *engine.Catalog
	now     time.Time
	work    oneproc.Background
	notable map[engine.SequenceID]*console.Sequence
}

// addSequences stores the notable sequences in d, and the page of the list that q asks for.
func (x *runningServer) addSequences(d *console.Data, q console.Query) {
	f := &sequenceFinder{
		runningServer: x,
		catalog:       x.node.Catalog(),
		now:           time.Now(),
		notable:       map[engine.SequenceID]*console.Sequence{},
	}

	f.addLevels()
	f.addKeys()
	x.eachOffline(func(db *engine.Database, seq *engine.Sequence, s admin.OfflineSequence) {
		f.note(db, seq).Offline = consoleOffline(s)
	})

	for _, s := range f.notable {
		d.Sequences = append(d.Sequences, s)
	}

	for db := range f.catalog.Databases {
		d.Defined += db.SequenceCount()
	}

	if q.List || d.Defined <= console.PageSize {
		d.Listing = f.list(q)
	}
}

// addLevels notes the sequences that have a warning, and the most used and the busiest of the others.
func (f *sequenceFinder) addLevels() {
	noteID := func(id engine.SequenceID) {
		if db, ok := f.catalog.DatabaseByOID(id.Database); ok {
			if seq, ok := db.SequenceByOID(id.Sequence); ok {
				f.note(db, seq)
			}
		}
	}

	busiest := console.Top[*fillLevel]{Max: console.SequencesMax, Compare: func(a, b *fillLevel) int {
		return cmp.Or(cmp.Compare(b.current, a.current), cmp.Compare(b.perSecond, a.perSecond))
	}}

	levels := f.exhaustion.fillLevels()
	for i := range levels {
		l := &levels[i]
		if i < console.SequencesMax || l.nearlyExhausted || l.exhausted || l.Ahead > maxAhead {
			noteID(l.id)
		}
		busiest.Add(l)
	}

	for _, l := range busiest.List {
		noteID(l.id)
	}
}

// addKeys notes the sequences that have keys or are suspended.
func (f *sequenceFinder) addKeys() {
	furthest := map[engine.SequenceID]keyLevel{}
	for _, l := range f.exhaustion.keys.scannedLevels() {
		furthest[l.id] = l
	}

	caughtUp := f.node.CaughtUp() // Until then, a suspension may come from an old snapshot.
	f.node.KeyOverview().Each(func(db *engine.Database, seq *engine.Sequence, keys engine.KeyState) {
		s := f.note(db, seq)
		s.Keys = keys.Keys
		s.Requests = keys.Requests
		s.KeyBytes = keys.Bytes
		if l, ok := furthest[engine.SequenceID{Database: db.OID, Sequence: seq.OID}]; ok && keys.Keys > 0 {
			// The range may have been extended since the scan.
			room := db.RoomOf(seq, l.state)
			s.KeyLow = room.Ends && (room.Left == 0 || f.exhaustion.reachedUsedThreshold(room))
			s.KeyLeft = room.Left
		}
		if c := keys.Missing.Cause(); c != "" && caughtUp {
			s.Suspended, s.StopsAllCalls = c.Reason(), c.StopsAllCalls()
			s.KeysInUse = keys.Missing.Keys == engine.KeysNotLoaded
		}
	})
}

// note adds a sequence to the notable ones, and returns its description.
func (f *sequenceFinder) note(db *engine.Database, seq *engine.Sequence) *console.Sequence {
	s := f.describe(db, seq)
	f.notable[engine.SequenceID{Database: db.OID, Sequence: seq.OID}] = s
	return s
}

// describe returns the present state of a sequence.
func (f *sequenceFinder) describe(db *engine.Database, seq *engine.Sequence) *console.Sequence {
	id := engine.SequenceID{Database: db.OID, Sequence: seq.OID}
	if s := f.notable[id]; s != nil {
		return s
	}

	f.work.Step()
	use, exact := f.access.member.usage.Get(id)
	if at, _ := f.node.Replicated(id); !exact || at.Epoch > use.Position.Epoch {
		use.Position = at
		exact = false
	}

	l := f.exhaustion.levelOf(db, seq, &use, f.now.UnixMicro())
	s := &console.Sequence{
		Database:   db.Name,
		Name:       shownName(l.schema, l.name),
		Kind:       consoleKinds[seq.Values()],
		Reserved:   !exact,
		Left:       float64(l.Left),
		Used:       l.Used,
		PerSecond:  l.current,
		LastMinute: l.perSecond,
		LimitedBy:  l.by,
		Ending:     l.nearlyExhausted,
		Cycle:      !l.Ends,
		ByClock:    l.ByClock,
	}

	room := l.Room
	s.Remedy = func() (advice, sql string) { return remedy(db, seq, room) }
	if l.state.IsCalled {
		s.Last = strconv.FormatInt(l.state.LastValue, 10)
	}
	if l.lasts > 0 {
		s.Ends = f.now.Add(l.lasts)
	}
	if f.exhaustion.tooFarAhead(&l) {
		s.Ahead = l.Ahead
	}

	return s
}

// list reads the names of all sequences once, and describes only those on the page.
func (f *sequenceFinder) list(q console.Query) console.Listing {
	type match struct {
		db  *engine.Database
		seq *engine.Sequence
	}

	pager := console.NewPager[match](q)
	seen := 0
	for db := range f.catalog.Databases {
		for seq := range db.Sequences {
			if seen++; seen%64 == 0 { // A step reads the clock, which takes about as long as a sequence.
				f.work.Step()
			}

			if q.Warnings {
				if s := f.notable[engine.SequenceID{Database: db.OID, Sequence: seq.OID}]; s == nil || !s.HasWarning() {
					continue
				}
			}

			schema, _ := db.SchemaByOID(seq.Schema)
			pager.Add(console.Place{Database: db.Name, Schema: schema.Name, Name: seq.Name}, match{db, seq})
		}
	}

	return pager.Listing(func(m match) *console.Sequence { return f.describe(m.db, m.seq) })
}

// shownName returns the name of a sequence, qualified unless its schema is public.
func shownName(schema, name string) string {
	if schema == "public" {
		return name
	}
	return schema + "." + name
}
