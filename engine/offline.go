package engine

import (
	"strconv"

	"seqd/engine/sequence"
)

// An offline sequence is a sequence with the label option "offline". A node may return the values in its node cache
// for the duration that the option sets, without contacting a leader.

// Limits of LabelOptions.Offline, in seconds.
const (
	MinOffline = 2
	MaxOffline = 60 * 60
)

// Offline returns the period for which a node may return cached values without a leader, in seconds. It returns 0 if
// the sequence does not have the option.
func (s *Sequence) Offline() uint32 {
	if s.Options == nil {
		return 0
	}
	return s.Options.Offline
}

// Offline is like Sequence.Offline. It returns 0 if the sequence does not exist.
func (c *Catalog) Offline(id SequenceID) uint32 {
	if d, ok := c.DatabaseByOID(id.Database); ok {
		if s, ok := d.SequenceByOID(id.Sequence); ok {
			return s.Offline()
		}
	}
	return 0
}

// FormatOffline formats a value of LabelOptions.Offline in the largest unit that represents it exactly.
func FormatOffline(seconds uint32) string {
	if seconds == 0 || seconds%60 != 0 {
		return strconv.FormatUint(uint64(seconds), 10) + "s"
	}
	return FormatRetain(seconds / 60)
}

// OfflineSequences yields the database's offline sequences in OID order. It does not visit other sequences.
func (d *Database) OfflineSequences(yield func(*Sequence) bool) {
	denseAll(d.offline, func(oid OID, _ struct{}) bool {
		s, _ := denseGet(d.sequences, oid)
		return yield(s)
	})
}

// HasOfflineSequences reports whether the database has an offline sequence.
func (d *Database) HasOfflineSequences() bool { return d.offline.root != nil }

// OfflineSequences yields the offline sequences of all databases, ordered by database and then by OID.
func (c *Catalog) OfflineSequences(yield func(*Database, *Sequence) bool) {
	for d := range c.Databases {
		for s := range d.OfflineSequences {
			if !yield(d, s) {
				return
			}
		}
	}
}

// SameOfflineSequences reports, in constant time, whether a database has the same set of offline sequences in both
// catalogs. It can return false for equal sets, for example after an offline sequence was renamed.
func (c *Catalog) SameOfflineSequences(other *Catalog, database OID) bool {
	root := func(c *Catalog) *node[struct{}] {
		if d, ok := c.DatabaseByOID(database); ok {
			return d.offline.root
		}
		return nil
	}

	return root(c) == root(other)
}

// indexOffline updates the set of offline sequences when the option "offline" of a sequence changes. The parameters
// was and is hold its old and new value, or 0 if the sequence does not exist or does not have the option.
func (d *Database) indexOffline(oid OID, was, is uint32) {
	switch {
	case was == 0 && is != 0:
		densePut(&d.offline, oid, struct{}{})
	case was != 0 && is == 0:
		denseDelete(&d.offline, oid)
	}
}

// OfflineCaches is the number of full node caches that the default skip of an offline sequence allows for. After the
// last known log entry, every node may have refilled its cache, and may have lost and refilled it again.
const OfflineCaches = 16

// ReserveDivisor limits a reservation or a node cache to 1/1024 of the sequence's remaining values.
const ReserveDivisor = 1024

// OfflineSkip returns the number of values that a default skip adds for the node caches of a sequence at the given
// position, if a cache holds at most cacheSize values. It returns 0 unless the sequence is an offline sequence.
func (s *Sequence) OfflineSkip(at sequence.State, cacheSize uint64) uint64 {
	if s.Offline() == 0 {
		return 0
	}

	p := &s.Params
	left := p.StepsLeft(at.LastValue)
	if p.Cycle {
		left = max(p.StepsLeft(p.Min), p.StepsLeft(p.Max))
	}

	return OfflineCaches * min(cacheSize, left/ReserveDivisor)
}
