package daemon

import (
	"cmp"
	"slices"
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

// consoleKeyKinds does the same for the option keys.
var consoleKeyKinds = map[engine.KeyUse]console.Kind{
	engine.CounterKeys: console.PerKey,
	engine.GaplessKeys: console.Gapless,
}

// sequenceFinder collects the sequences for one page of the web console. It reads only this node's copy of the catalog
// and the statistics, so it needs no leader.
type sequenceFinder struct {
	*runningServer
	catalog  *engine.Catalog
	now      time.Time
	work     oneproc.Background
	notable  map[engine.SequenceID]*console.Sequence
	keys     map[engine.SequenceID]engine.KeyState // The sequences that have keys or are suspended.
	keysLeft map[engine.SequenceID]uint64          // Values left for a key, if it is running low.
	survey   survey
}

// located is a sequence with its database.
type located struct {
	db  *engine.Database
	seq *engine.Sequence
}

func (l located) id() engine.SequenceID {
	return engine.SequenceID{Database: l.db.OID, Sequence: l.seq.OID}
}

func (l located) compare(o located) int {
	return cmp.Or(cmp.Compare(l.seq.Name, o.seq.Name), cmp.Compare(l.db.Name, o.db.Name))
}

// addSequences stores the notable sequences in d, and the page of the list that q asks for.
func (x *runningServer) addSequences(d *console.Data, q console.Query) {
	f := &sequenceFinder{
		runningServer: x,
		catalog:       x.node.Catalog(),
		now:           time.Now(),
		notable:       map[engine.SequenceID]*console.Sequence{},
		keys:          map[engine.SequenceID]engine.KeyState{},
		keysLeft:      map[engine.SequenceID]uint64{},
		survey:        x.exhaustion.survey(),
	}

	suspended := f.addKeys()
	f.addLevels()
	x.eachOffline(func(db *engine.Database, seq *engine.Sequence, s admin.OfflineSequence) {
		f.note(located{db, seq}).Offline = consoleOffline(s)
	})
	f.addSuspended(suspended)
	d.Omitted = f.omitted()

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

// addLevels notes the first few sequences in each order in which the page can show them.
func (f *sequenceFinder) addLevels() {
	top := func(compare func(a, b *fillLevel) int) *console.Top[*fillLevel] {
		return &console.Top[*fillLevel]{Max: console.SequencesMax, Compare: compare}
	}
	busiest := top(func(a, b *fillLevel) int {
		return cmp.Or(cmp.Compare(b.current, a.current), cmp.Compare(b.perSecond, a.perSecond))
	})
	soonest := top(func(a, b *fillLevel) int { return cmp.Compare(a.lasts, b.lasts) })
	ahead := top(furthestAheadFirst)

	for i := range f.survey.levels {
		l := &f.survey.levels[i]
		if i < console.SequencesMax {
			f.noteID(l.id)
		}
		if l.nearlyExhausted && l.lasts > 0 {
			soonest.Add(l)
		}
		if l.Ahead > maxAhead && f.survey.ahead[l.id] {
			ahead.Add(l)
		}
		busiest.Add(l)
	}

	for _, l := range slices.Concat(busiest.List, soonest.List, ahead.List) {
		f.noteID(l.id)
	}
}

// omitted counts the warnings of the sequences that have not been noted.
func (f *sequenceFinder) omitted() console.Omitted {
	o := console.Omitted{Low: len(f.survey.low), Ahead: len(f.survey.ahead)}
	for id := range f.notable {
		if f.survey.low[id] {
			o.Low--
		}
		if f.survey.ahead[id] {
			o.Ahead--
		}
	}

	for id, left := range f.keysLeft {
		if f.notable[id] != nil {
			continue
		}

		if left == 0 {
			o.ExhaustedKeys++
		} else {
			o.LowKeys++
		}
		if !f.survey.low[id] {
			o.Low++
		}
	}

	return o
}

// addKeys reads the state of all keys. It notes the sequences with the most key memory, and a few with a key that is
// exhausted or running low. It returns the suspended sequences.
func (f *sequenceFinder) addKeys() (suspended []located) {
	largest := console.Top[located]{Max: console.SequencesMax, Compare: func(a, b located) int {
		return cmp.Or(cmp.Compare(f.keys[b.id()].Bytes, f.keys[a.id()].Bytes), a.compare(b))
	}}

	caughtUp := f.node.CaughtUp()
	f.node.KeyOverview().Each(func(db *engine.Database, seq *engine.Sequence, keys engine.KeyState) {
		f.work.Step()
		if !caughtUp { // A suspension may come from an old snapshot.
			keys.Missing = engine.Missing{}
		}

		l := located{db, seq}
		f.keys[l.id()] = keys
		if keys.Keys > 0 {
			largest.Add(l)
		}
		if keys.Missing.Cause() != "" {
			suspended = append(suspended, l)
		}
	})

	noted := map[bool]int{} // By whether the key is exhausted.
	for _, scanned := range f.exhaustion.keys.scannedLevels() {
		if !scanned.Ending && scanned.Left > 0 {
			continue
		}

		f.work.Step()
		l, ok := f.locate(scanned.id)
		if !ok || f.keys[scanned.id].Keys == 0 {
			continue
		}

		room := l.db.RoomOf(l.seq, scanned.state) // The range may have been extended since the keys were scanned.
		if exhausted := room.Ends && room.Left == 0; exhausted || f.exhaustion.reachedUsedThreshold(room) {
			f.keysLeft[scanned.id] = room.Left
			if noted[exhausted]++; noted[exhausted] <= console.SequencesMax {
				f.note(l)
			}
		}
	}

	for _, l := range largest.List {
		f.note(l)
	}

	return suspended
}

// addSuspended notes a few examples of each kind of suspension, and counts the rest, because a hold suspends every
// sequence. It must be called after all other sequences have been noted.
func (f *sequenceFinder) addSuspended(suspended []located) {
	type kind struct {
		missing engine.Missing
		hasKeys bool
	}

	examples := map[kind]*console.Top[located]{}
	counts := map[kind]int{}
	for _, l := range suspended {
		f.work.Step()
		if f.notable[l.id()] != nil {
			continue
		}

		keys := f.keys[l.id()]
		k := kind{keys.Missing, keys.Keys > 0}
		if examples[k] == nil {
			examples[k] = &console.Top[located]{Max: console.SequencesMax, Compare: located.compare}
		}

		examples[k].Add(l)
		counts[k]++
	}

	for k, top := range examples {
		for _, l := range top.List {
			f.note(l)
		}
		f.note(top.List[0]).SuspendedAlike = int64(counts[k] - len(top.List))
	}
}

// note adds a sequence to the notable ones, and returns its description.
func (f *sequenceFinder) note(l located) *console.Sequence {
	s := f.describe(l)
	f.notable[l.id()] = s
	return s
}

// noteID is like note, but ignores a sequence that has been dropped.
func (f *sequenceFinder) noteID(id engine.SequenceID) {
	if l, ok := f.locate(id); ok {
		f.note(l)
	}
}

func (f *sequenceFinder) locate(id engine.SequenceID) (l located, ok bool) {
	if l.db, ok = f.catalog.DatabaseByOID(id.Database); ok {
		l.seq, ok = l.db.SequenceByOID(id.Sequence)
	}
	return l, ok
}

// describe returns the present state of a sequence.
func (f *sequenceFinder) describe(found located) *console.Sequence {
	db, seq, id := found.db, found.seq, found.id()
	if s := f.notable[id]; s != nil {
		return s
	}

	f.work.Step()
	use, known := f.access.member.usage.Get(id)
	use.ID = id
	l, reserved := f.exhaustion.presentLevel(db, seq, &use, known, f.now.UnixMicro())
	cached := seq.Params.Cache > 1 || seq.Order == engine.OrderNode || seq.Offline() > 0

	schema, _ := db.SchemaByOID(seq.Schema)
	s := &console.Sequence{
		Database:   db.Name,
		Name:       shownName(schema.Name, seq.Name),
		Kind:       cmp.Or(consoleKeyKinds[seq.KeyUse()], consoleKinds[seq.Values()]),
		Reserved:   reserved || cached,
		Left:       float64(l.Left),
		Used:       l.Used,
		PerSecond:  l.current,
		LastMinute: l.perSecond,
		LimitedBy:  l.By(db, seq),
		Ending:     l.nearlyExhausted,
		Cycle:      !l.Ends,
		ByClock:    l.ByClock,
	}

	room := l.Room
	if seq.KeyUse() != engine.AnyCalls { // The remedy is for a key, which has the same limit.
		room = db.RoomOf(seq, use.Position.State)
	}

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

	f.describeKeys(found, s)
	return s
}

// describeKeys adds a sequence's keys and its suspension to s.
func (f *sequenceFinder) describeKeys(l located, s *console.Sequence) {
	keys := f.keys[l.id()]
	s.Keys = keys.Keys
	s.Requests = keys.Requests
	s.KeyBytes = keys.Bytes
	s.KeyLeft, s.KeyLow = f.keysLeft[l.id()]
	if c := keys.Missing.Cause(); c != "" {
		s.Suspended, s.StopsAllCalls = c.Reason(), c.StopsAllCalls()
		s.KeysInUse = keys.Missing.Keys == engine.KeysNotLoaded
	}
}

// hasWarning reports whether the row of a sequence has a warning.
func (f *sequenceFinder) hasWarning(id engine.SequenceID) bool {
	if s := f.notable[id]; s != nil {
		return s.HasWarning()
	}

	_, keyLow := f.keysLeft[id]
	return keyLow || f.survey.low[id] || f.survey.ahead[id] || f.keys[id].Missing.Cause() != ""
}

// list reads the names of all sequences once, and describes only those on the page.
func (f *sequenceFinder) list(q console.Query) console.Listing {
	pager := console.NewPager[located](q)
	seen := 0
	for db := range f.catalog.Databases {
		for seq := range db.Sequences {
			if seen++; seen%64 == 0 { // A step reads the clock, which takes about as long as a sequence.
				f.work.Step()
			}

			if l := (located{db, seq}); !q.Warnings || f.hasWarning(l.id()) {
				schema, _ := db.SchemaByOID(seq.Schema)
				pager.Add(console.Place{Database: db.Name, Schema: schema.Name, Name: seq.Name}, l)
			}
		}
	}

	return pager.Listing(f.describe)
}

// shownName returns the name of a sequence, qualified unless its schema is public.
func shownName(schema, name string) string {
	if schema == "public" {
		return name
	}
	return schema + "." + name
}
