package values

import "seqd/engine"

// Only the leader knows exact positions, so a scan of pg_sequences on a follower would take a round trip for each row.
// A statement that keeps reading positions therefore fetches others in advance.
//
// Invariant: a position was exact at some time after the last call of DiscardPositions or EndStatement. Other sessions
// may have moved the sequence since, as they can during any round trip. Neither an epoch nor any other local state
// shows that, so a checked setval compares the position that was returned (see compare.go).
//
// Each read earns a fixed credit of positions to fetch. The work is therefore proportional to the number of reads,
// whatever their order, the size of the database, and the number of discards.

const (
	singleReads   = 3       // Number of reads after a discard that earn no credit.
	creditPerRead = 64      // In positions.
	maxFetch      = 1 << 12 // Maximum number of positions in one request.
	maxFetched    = 1 << 14 // Maximum number of positions that a statement keeps, which take about 1 MB.
	// maxUses is the number of reads that one fetched position serves. A row can need it in a condition and in the
	// result, but a statement that polls a position must see it change.
	maxUses = 4
)

// scan holds the positions that a statement has fetched in advance.
type scan struct {
	fetched map[engine.OID]fetchedPosition
	reads   int        // Number of reads since the last discard.
	credit  int        // Number of positions that the statement may fetch in advance.
	swept   engine.OID // See choose.
	kept    bool       // See KeepPositions.
}

type fetchedPosition struct {
	engine.Position
	uses int
}

// DiscardPositions discards the positions that the statement has fetched in advance. It must be called whenever the
// session may move a sequence, or learn that another session has done so: when it calls nextval, sets a position,
// waits, or starts or ends a nested statement.
func (t *State) DiscardPositions() {
	if t.watch != nil {
		t.watch.scan.discard()
	}
}

// KeepPositions runs f, during which DiscardPositions has no effect. It is for a wait that tells the statement nothing
// about other sessions.
func (t *State) KeepPositions(f func()) {
	if w := t.watch; w != nil && !w.scan.kept {
		w.scan.kept = true
		defer func() { w.scan.kept = false }()
	}
	f()
}

func (c *scan) discard() {
	if c.reads == 0 || c.kept {
		return
	}

	// A long scan that only waits for its client to receive rows should continue with a single request.
	credit := 0
	if c.reads > singleReads {
		credit = 2 * c.reads
	}
	*c = scan{credit: credit}
}

// ScanPosition is like Position, for a statement that may read many sequences. The result can be from earlier in the
// statement. It normally needs neither an entry nor a handle, which would outlive the statement.
func (s *Caller) ScanPosition(oid engine.OID) (engine.Position, error) {
	if s.sequenceIn(s.View.Catalog, oid) != nil && s.private(oid) == nil {
		if at, ok, err := s.scanned(oid); ok || err != nil {
			return at, err
		}
	}
	return s.Position(oid)
}

// ScanRead is like ScanPosition, for a statement that can call setval.
func (s *Caller) ScanRead(oid engine.OID) (engine.Position, error) {
	return s.read(oid, func(e *entry) (engine.Position, error) {
		if at, ok, err := s.scanned(e.oid); ok || err != nil {
			return at, err
		}
		return s.sharedPosition(e)
	})
}

// scanned is like sharedPosition, but uses the statement's scan. It returns false if the backend omits the position.
func (s *Caller) scanned(oid engine.OID) (_ engine.Position, ok bool, err error) {
	c := &s.State.watching().scan
	c.reads++
	if c.reads > singleReads {
		c.credit += creditPerRead
	}

	at, known := c.fetched[oid]
	if !known || at.uses == maxUses {
		at, ok, err = s.fetchPositions(c, oid, !known && !s.Backend.Leads())
		if !ok {
			return engine.Position{}, false, s.clientError(err)
		}
	}

	if c.fetched != nil {
		at.uses++
		c.fetched[oid] = at
	}
	return s.afterSkip(oid, at.Position), true, nil
}

// fetchPositions returns the leader's position of a sequence. If ahead is set, it also adds others to c.fetched.
func (s *Caller) fetchPositions(c *scan, oid engine.OID, ahead bool) (_ fetchedPosition, ok bool, err error) {
	oids := []engine.OID{oid}
	if db := s.database(s.Backend.Catalog()); ahead && c.credit > 0 && db != nil {
		oids = c.choose(db, oid)
	}

	var list []engine.Position
	s.State.KeepPositions(func() { list, err = s.Backend.Positions(s.Interrupt, s.Database, oids) })
	if err != nil || len(list) == 0 {
		return fetchedPosition{}, false, err
	}

	if c.fetched == nil && len(list) > 1 {
		c.fetched = make(map[engine.OID]fetchedPosition, len(list))
	}
	for i := 1; i < len(list); i++ {
		c.fetched[oids[i]] = fetchedPosition{Position: list[i]}
	}

	return fetchedPosition{Position: list[0]}, true, nil
}

// choose spends the credit, and returns the sequences to fetch, starting with the given one. Most scans follow the
// order of OIDs, so the next ones come first, up to one that has been fetched. For scans in any other order, the rest
// of the credit continues one sweep through the whole database.
func (c *scan) choose(db *engine.Database, first engine.OID) []engine.OID {
	size := min(1+c.credit, maxFetch, max(db.SequenceCount(), 1))
	if len(c.fetched)+size > maxFetched {
		clear(c.fetched)
	}

	oids := append(make([]engine.OID, 0, size), first)
	for oid := range db.SequencesFrom(first + 1) {
		if _, known := c.fetched[oid]; known || len(oids) == size {
			break
		}
		oids = append(oids, oid)
	}

	last := oids[len(oids)-1]
	for oid := range db.SequencesFrom(c.swept + 1) {
		if len(oids) == size {
			break
		}

		c.swept = oid
		if _, known := c.fetched[oid]; !known && (oid < first || oid > last) {
			oids = append(oids, oid)
		}
	}

	c.credit -= len(oids) - 1
	return oids
}
