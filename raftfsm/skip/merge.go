package skip

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/sequence"
)

// Replica is the state of one node.
type Replica struct {
	Name  string // Its data directory.
	Store *engine.Store
	Later bool // If set, its requests replace those of the merged state with which they conflict.
}

// Merged describes how Merge has advanced a replica past other replicas of its cluster.
type Merged struct {
	replicas int
	// moved holds the sequences that another replica had advanced further, or one of whose keys it had.
	moved     map[engine.SequenceID]bool
	unmerged  []unmerged
	listed    map[string]int // The index in unmerged, by name.
	conflicts []conflict
	omitted   map[omission]bool // The elements of conflicts.
}

// unmerged is a sequence whose values the merged state could return again.
type unmerged struct {
	db   *engine.Database
	seq  *engine.Sequence
	last int64
}

// Merge moves each sequence and each key of s forward, until it is past the one with the same name in every other
// store. It also adds the stored requests of those stores. Sequences are matched by name and not by OID, because
// replicas that differ can have given one OID to two sequences. Definitions and rows stay those of s. The index is
// stored as the Raft log index of the change.
//
// The result lists the sequences whose values the merged state could still return again, so the caller must check
// Merged.Complete. A sequence is listed if s lacks it or defines it incompatibly, if its keys could not be loaded, or
// if it may have been renamed, dropped or reset. After RESTART, for example, a position does not show which values have
// been returned.
func Merge(s *engine.Store, index uint64, others []Replica) Merged {
	m := Merged{
		replicas: len(others),
		moved:    map[engine.SequenceID]bool{},
		listed:   map[string]int{},
		omitted:  map[omission]bool{},
	}
	own := s.Snapshot()

	for _, replica := range others {
		other := replica.Store
		positions := map[engine.SequenceID]sequence.State{}
		for db := range other.Catalog().Databases {
			for theirs := range db.Sequences {
				from := engine.SequenceID{Database: db.OID, Sequence: theirs.OID}
				at, _ := other.Position(from)

				id, ours := namesake(own.Catalog(), db, theirs)
				compatible := ours != nil && countsAlike(ours, theirs) && ours.Params.InBounds(at.State.LastValue)
				if !compatible {
					m.list(unmerged{db, theirs, at.State.LastValue})
					continue
				}

				positions[id] = at.State
				keysMerged := m.mergeKeys(s, index, id, ours, replica, from)
				if !keysMerged || renamed(own, id, from) || movedBack(own, id, ours, at) {
					m.list(unmerged{db, theirs, at.State.LastValue})
				}
			}
		}

		m.listDropped(own, other.Catalog())
		m.mergePositions(s, index, positions)
	}

	// A later replica can have brought a request back.
	m.conflicts = slices.DeleteFunc(m.conflicts, func(c conflict) bool {
		value, kept := s.Counters(c.id).Request(c.request.Key, c.request.ID)
		return kept && value == c.request.Value
	})

	return m
}

// listDropped lists the sequences of own that the other replica lacks although it has assigned later OIDs. That replica
// may have dropped such a sequence, and returned further values from it before that.
func (m *Merged) listDropped(own *engine.Store, other *engine.Catalog) {
	for db := range own.Catalog().Databases {
		for seq := range db.Sequences {
			_, theirs := namesake(other, db, seq)
			if theirs == nil && max(db.OID, seq.OID) < other.NextOID() {
				at, _ := own.Position(engine.SequenceID{Database: db.OID, Sequence: seq.OID})
				m.list(unmerged{db, seq, at.State.LastValue})
			}
		}
	}
}

// list records a sequence once, with the furthest position that any replica has for it.
func (m *Merged) list(x unmerged) {
	name := Name(x.db, x.seq.Schema, x.seq.Name)
	i, known := m.listed[name]
	if !known {
		m.listed[name] = len(m.unmerged)
		m.unmerged = append(m.unmerged, x)
		return
	}

	higher := x.last > m.unmerged[i].last
	ascending := x.seq.Params.Increment > 0
	if higher == ascending {
		m.unmerged[i] = x
	}
}

// namesake returns the sequence of a catalog that has the same database, schema and name as another catalog's, or nil.
func namesake(c *engine.Catalog, db *engine.Database, seq *engine.Sequence) (engine.SequenceID, *engine.Sequence) {
	theirs, known := db.SchemaByOID(seq.Schema)
	own, exists := c.Database(db.Name)
	if !known || !exists {
		return engine.SequenceID{}, nil
	}

	schema, ok := own.Schema(theirs.Name)
	if !ok {
		return engine.SequenceID{}, nil
	}
	found, ok := own.Sequence(schema.OID, seq.Name)
	if !ok {
		return engine.SequenceID{}, nil
	}

	return engine.SequenceID{Database: own.OID, Sequence: found.OID}, found
}

// countsAlike reports whether a position after that of one sequence avoids all values of the other.
func countsAlike(a, b *engine.Sequence) bool {
	sameDirection := (a.Params.Increment > 0) == (b.Params.Increment > 0)
	return sameDirection && a.Permutation() == b.Permutation()
}

// movedBack reports whether another replica has reset a sequence more recently than s has, to a position that is not
// ahead of the one in s. That replica may have returned further values before the reset.
func movedBack(s *engine.Store, id engine.SequenceID, seq *engine.Sequence, theirs engine.Position) bool {
	ours, _ := s.Position(id)
	return theirs.Epoch > ours.Epoch && sequence.Skipped(seq.Params, ours.State, theirs.State) == 0
}

// renamed reports whether s may have another replica's sequence under a new name, and have given its name to a new one.
func renamed(s *engine.Store, namesake, theirs engine.SequenceID) bool {
	_, exists := s.Position(theirs)
	return exists && namesake != theirs
}

// mergePositions moves the sequences of s forward to the given positions. It advances by whole steps, so that a
// sequence that returns every tenth value keeps its remainder.
func (m *Merged) mergePositions(s *engine.Store, index uint64, positions map[engine.SequenceID]sequence.State) {
	before := s.Snapshot()

	s.SkipEach(index, func(db *engine.Database, seq *engine.Sequence, at sequence.State) uint64 {
		id := engine.SequenceID{Database: db.OID, Sequence: seq.OID}
		theirs, found := positions[id]
		if !found {
			return 0
		}

		// Treat the other replica's value as used, even if it is not. The value that the replica returned before it
		// depends on that replica's increment, which may differ from the one in s.
		if theirs.LastValue != at.LastValue {
			theirs.IsCalled = true
		}

		steps := sequence.Skipped(seq.Params, at, theirs)
		if steps > 0 {
			m.moved[id] = true
		}

		return steps
	})

	assertForward(before, s)
}

// mergeKeys loads into s the keys that are ahead in the other store, the requests that only that store has, and its
// offset if that is higher. It adds conflicts between requests to m.conflicts. It returns false only if s rejects the
// change.
func (m *Merged) mergeKeys(
	s *engine.Store, index uint64, id engine.SequenceID, seq *engine.Sequence, other Replica, from engine.SequenceID,
) bool {
	ours := s.Counters(id)
	theirs := other.Store.Counters(from)
	change := engine.ChangeKeys{Sequence: id.Sequence, Unique: true}

	for key, last := range theirs.All {
		if own, exists := ours.Get(key); !exists || isAhead(seq, last, own) {
			change.Load = append(change.Load, engine.KeyValue{Key: key, Value: last})
		}
	}

	db, _ := s.Catalog().DatabaseByOID(id.Database)
	for _, c := range mergeRequests(&change, seq, ours, theirs, other.Later) {
		c.id = id
		c.db = quote(db.Name)
		c.sequence = qualified(db, seq.Schema, seq.Name)
		if !m.omitted[c.omission] { // Two other replicas often have the same requests.
			m.omitted[c.omission] = true
			m.conflicts = append(m.conflicts, c)
		}
	}

	if theirs.Offset() > ours.Offset() {
		change.MinOffset = theirs.Offset()
	}

	if change.Len() == 0 && change.MinOffset == 0 {
		return true
	}

	c := &engine.Commit{Database: id.Database, Keys: []engine.ChangeKeys{change}, KeyRoom: engine.UnlimitedRoom}
	_, _ = rand.Read(c.KeySeed[:]) // It never fails.
	m.moved[id] = true
	return s.Apply(index, c).Err == nil
}

// String formats the result for a terminal. It is empty if there was no other replica.
func (m Merged) String() string {
	if m.replicas == 0 {
		return ""
	}

	var names []string
	for _, x := range m.unmerged[:min(len(m.unmerged), shown)] {
		names = append(names, Name(x.db, x.seq.Schema, x.seq.Name))
	}

	b := &strings.Builder{}
	fmt.Fprintf(b, "Sequences whose position or keys were further in another data directory, "+
		"and continue after those: %d\n", len(m.moved))
	printList(b, "sequences that could NOT BE MERGED, because a data directory lacks them, "+
		"or has renamed, reset or redefined them", len(m.unmerged), names)
	printConflicts(b, m.conflicts)
	return b.String()
}

// WriteChecklist continues the output of Report.WriteChecklist with the sequences that could not be merged.
func (m Merged) WriteChecklist(out io.Writer) error {
	w := bufio.NewWriter(out)
	for _, x := range m.unmerged {
		fmt.Fprintf(w, "not_merged\t%s\t%s\t\t\t%d\n",
			quote(x.db.Name), qualified(x.db, x.seq.Schema, x.seq.Name), x.last)
	}

	for _, c := range m.conflicts {
		fmt.Fprintf(w, "request_omitted\t%s\t%s, key %q, request %q\t\t\t%d\n",
			c.db, c.sequence, c.request.Key, c.request.ID, c.request.Value)
	}

	return w.Flush()
}
