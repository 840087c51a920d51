package capacity

import (
	"seqd/engine"
	"seqd/engine/fairshare"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
)

// This file limits the number of sequences, so that their state (see engine.SequenceStateBytes) fits in
// --catalog-memory once all of them have been used.
//
// The state is not added to the definitions. It must reject nothing but new sequences, so a user could fill a common
// limit twice anyway: first with copies of a database, and then with definitions. The second step would also take the
// reserve from the other roles. Two separate limits need no more memory than that, in whichever order they are filled.

// sequenceState returns the memory that is set aside for the state of the committed sequences.
func (l *Limits) sequenceState(c *engine.Catalog) Usage {
	return Usage{engine.SequenceStateBytes(l.sequences.committed(c).Used), l.catalog.max}
}

func (c *Claim) setSequences(count int64) {
	if count != c.sequences {
		c.limits.sequences.private.Add(count - c.sequences)
		c.sequences = count
	}
}

// admitSequences claims room for growth more sequences, until the next Update. It calls byOwner, which divides the
// growth among the roles, only above the limit.
func (c *Claim) admitSequences(growth int64, byOwner func() map[engine.OID]int64) error {
	if growth <= 0 {
		return nil
	}

	c.limits.admitting.Lock()
	defer c.limits.admitting.Unlock()

	// A claim ends after its commit. Reading the claims first can therefore count a commit twice, but cannot miss it.
	l := &c.limits.sequences
	claimed := l.private.Load()
	catalog := c.source.Contents().Catalog
	committed := l.measure(catalog)

	if needed := committed + claimed + growth; needed > l.max {
		limit := fairshare.Limit(l.max)
		growthByOwner := byOwner()
		room, why := l.leastReserve(catalog, committed, growthByOwner)

		// A measurement visits every sequence that is not a copy, so an estimate must usually suffice.
		if l.ledger.Outdated(limit, committed) || growth > c.minorSequences() || needed > l.max+room {
			l.ledger.Record(limit, committed, catalog.SequencesByOwner())
			room, why = l.leastReserve(catalog, committed, growthByOwner)
		}
		if needed > l.max+room {
			return c.errTooManySequences(needed, why)
		}
	}

	c.setSequences(c.sequences + growth)
	return nil
}

// minorSequences returns the number of sequences by which an admission may be wrong: an eighth of the reserve.
func (c *Claim) minorSequences() int64 { return c.limits.sequences.reserve() / 8 }

// admitCopy claims room for the sequences of a new database. A node knows only its own claims, and a copy can be large,
// so simultaneous copies on several nodes could exceed the limit by far. Unless this node's claims are minor, it
// therefore calls lockCopies. It also does so before it rejects a copy, because another node may just have made room.
func (c *Claim) admitCopy(create *engine.CreateDatabase, lockCopies func() error) error {
	admit := func() error {
		template, ok := c.source.Contents().Catalog.DatabaseByOID(create.Template)
		if !ok {
			return nil
		}

		n := int64(template.SequenceCount())
		return c.admitSequences(n, func() map[engine.OID]int64 { return map[engine.OID]int64{create.Database.Owner: n} })
	}

	if admit() == nil && (c.sequences == 0 || c.limits.sequences.private.Load() <= c.minorSequences()) {
		return nil
	}

	c.setSequences(0) // A waiting session must not block the holder of the lock.
	if err := lockCopies(); err != nil {
		return err
	}
	return admit()
}

// errTooManySequences returns the error for a change after which all databases together would have needed sequences.
func (c *Claim) errTooManySequences(needed int64, why string) *sqlstate.Error {
	const mebibyte = 1 << 20
	most := c.limits.sequences.max

	return sqlstate.Errorf(sqlstate.OutOfMemory,
		"out of catalog memory: the limit of %s allows %d sequences in all databases together",
		budget.Size(c.limits.catalog.max), most).
		WithDetail("There would be %d sequences, including those in copies of templates. %s", needed, why).
		WithHint("Reduce that number by %d: drop sequences, or databases that contain them. Or increase --catalog-memory to at least %dMiB on every node.",
			needed-most, (engine.SequenceStateBytes(needed)+mebibyte-1)/mebibyte)
}
