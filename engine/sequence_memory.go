package engine

// This file estimates the memory that sequences need besides their definitions. A copy of a database shares the
// definitions with its template, but not this state. Nothing may reject nextval, and a node keeps the state of every
// sequence that it has used, so a sequence counts as used from the moment that it exists.

const (
	// SequenceHandleBytes is the most memory that a node's handles of a used, idle sequence may need, including their
	// entries in maps (see raftfsm/allocator and raftfsm/forward). ALTER SEQUENCE adds up to 150 bytes, and a node
	// cache about 200, for which the other figures leave room.
	SequenceHandleBytes = 550
	// positionBytes covers a replicated position that is no longer shared with a template. That is a tree leaf of its
	// own at worst. Usually, it also covers the old version that a snapshot keeps while it is written.
	positionBytes = 150

	// MaxSequenceUses is the number of sequences for which a node keeps statistics (see raftfsm/usage).
	MaxSequenceUses = 50_000
	// sequenceUseBytes covers the statistics of a sequence, and its entry in the exhaustion monitor's list.
	sequenceUseBytes = 860

	stateBytes = SequenceHandleBytes + positionBytes
)

// SequenceStateBytes returns the memory that count sequences need once all of them have been used, in bytes.
// TestSequenceStateIsRealistic compares it with the heap.
func SequenceStateBytes(count int64) int64 {
	return count*stateBytes + min(count, MaxSequenceUses)*sequenceUseBytes
}

// SequencesThatFit returns the largest count for which SequenceStateBytes does not exceed bytes.
func SequencesThatFit(bytes int64) int64 {
	return max(bytes/(stateBytes+sequenceUseBytes), (bytes-MaxSequenceUses*sequenceUseBytes)/stateBytes)
}

// SequenceCounter counts the sequences of all databases. Like a RowSizer, it visits only the databases that have
// changed since the previous measurement. The zero value is ready for use.
type SequenceCounter struct {
	last      *Catalog
	count     int64
	databases references[*Database]
}

// Measure returns the number of sequences in c. A sequence counts once for each database that has it.
func (s *SequenceCounter) Measure(c *Catalog) int64 {
	remeasure(&s.last, c, func(c *Catalog, by int) {
		if c != nil {
			adjustReferences(&s.databases, c.databases.root, by, func(d *Database, by int) {
				s.count += int64(by * d.SequenceCount())
			})
		}
	})

	return s.count
}

// SequencesByOwner returns the number of permanent sequences for which each role is responsible. It visits every
// database, but no sequence that was copied from a template.
func (c *Catalog) SequencesByOwner() map[OID]int64 {
	owned := map[OID]int64{}
	for d := range c.Databases {
		d.addSequenceOwners(owned, +1)
	}
	return owned
}

// addSequenceOwners adds (by = +1) or subtracts (by = -1) the permanent sequences of d.
//
// A copied sequence counts for the owner of the database, because the owner of the original did not decide to copy
// it. Such a sequence is recognized by an OID below that of the database. Each node allocates OIDs from a small block,
// so a few sequences can count for the wrong one of the two roles.
func (d *Database) addSequenceOwners(owned map[OID]int64, by int64) {
	owned[d.Owner] += by * int64(countBelow(d.sequences.root, d.OID))
	nodeFrom(d.sequences.root, d.OID, func(_ OID, s *Sequence) bool {
		if !IsTemporary(s.OID) {
			owned[s.Owner] += by
		}
		return true
	})
}

// SequenceGrowth returns by how much the transaction raises the number of permanent sequences. The result is negative
// if it drops more than it creates.
func (t *Tx) SequenceGrowth() int64 {
	permanent := func(d *Database) int64 { return int64(countBelow(d.sequences.root, FirstTemporaryOID)) }
	before, ok := t.Base().DatabaseByOID(t.database)
	if !ok {
		return 0 // The database has been dropped, so the commit fails.
	}

	return permanent(t.Database()) - permanent(before)
}

// SequenceGrowthByOwner divides a positive SequenceGrowth among the roles, as in Catalog.SequencesByOwner.
func (t *Tx) SequenceGrowthByOwner() map[OID]int64 {
	growth := map[OID]int64{}
	before, _ := t.Base().DatabaseByOID(t.database)
	before.addSequenceOwners(growth, -1)
	t.Database().addSequenceOwners(growth, +1)
	return growth
}
