package capacity

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
)

// Source provides the newest committed state.
type Source interface{ Contents() *engine.Contents }

// Private describes the data that only one session can see.
type Private struct {
	Temp   *engine.Temp // Nil if the session has no temporary objects.
	Tx     *engine.Tx   // Nil if the transaction has changed nothing.
	Pinned int64        // Bytes of deleted row versions that savepoints keep in memory.
}

// Claim is one session's share of the limits. A nil Claim has no limits. A Claim is not safe for concurrent use.
type Claim struct {
	limits *Limits
	source Source

	rows, versions, objects, sequences int64 // The amounts that this claim has added to the counters of Limits.

	// committed is the size of the committed rows. It is measured again after the transaction has written trust more
	// bytes, and before a row is rejected.
	committed, trust int64
	// dropped is the size of the committed rows of tables that the transaction has dropped. It is computed only
	// before a row is rejected, so it can be too low.
	dropped int64
}

// NewClaim returns an empty claim.
func (l *Limits) NewClaim(source Source) *Claim {
	if l == nil {
		return nil
	}
	return &Claim{limits: l, source: source}
}

// Update sets the claim to the size of the session's private data. Call it after a commit or rollback, and with the
// zero Private when the session closes.
func (c *Claim) Update(p Private) {
	if c == nil {
		return
	}

	c.setRows(p, 0)
	_, objects := p.Temp.Bytes()
	c.setObjects(objects)
	c.setSequences(0)
	c.trust = 0
	c.dropped = 0
}

// setRows claims the session's private rows and a new row of the given size. It returns by how much the session's
// data exceeds the committed rows, which is negative if the transaction has mostly deleted rows.
func (c *Claim) setRows(p Private, bytes int64) (excess int64) {
	temporary, _ := p.Temp.Bytes()
	usage := p.Tx.RowUsage()

	// Other sessions must not use the space of deleted rows yet, because the transaction may roll back.
	rows := temporary + max(0, usage.Growth+bytes)
	versions := temporary + usage.Written + p.Pinned + bytes
	if rows != c.rows || versions != c.versions {
		c.limits.rows.private.Add(rows - c.rows)
		c.limits.versions.Add(versions - c.versions)
		c.rows = rows
		c.versions = versions
	}

	return temporary + usage.Growth + bytes
}

func (c *Claim) setObjects(bytes int64) {
	if bytes != c.objects {
		c.limits.catalog.private.Add(bytes - c.objects)
		c.objects = bytes
	}
}

// AdmitRow claims memory for a row that the transaction is about to write to t. It fails if the live rows would exceed
// the limit, or if all row versions together would exceed twice the limit. The second rule allows one transaction to
// update every row, and bounds what savepoints can keep. The smaller users may also use the reserve.
func (c *Claim) AdmitRow(p Private, t Table, bytes int64) error {
	if c == nil {
		return nil
	}

	l := &c.limits.rows
	excess := c.setRows(p, bytes)
	if l.max == 0 {
		return nil
	}

	c.trust -= max(bytes, 0)
	if c.trust <= 0 {
		c.committed, c.trust = l.measure(c.source.Contents()), l.small()
	}

	temporary, _ := p.Temp.Bytes()
	if c.checkRows(excess, temporary, 0) == nil {
		return nil
	}

	contents := c.source.Contents()
	c.committed, c.dropped = l.measure(contents), p.Tx.DroppedBytes(contents)
	if c.checkRows(excess, temporary, c.rowReserve(contents, t, excess)) == nil {
		return nil
	}

	c.measureRowOwners(contents) // The estimate can be too high.
	err := c.checkRows(excess, temporary, c.rowReserve(contents, t, excess))
	if err == nil {
		return nil
	}

	c.setRows(p, 0)
	if err.Detail == "" && t.OID != 0 && !t.Temporary {
		err.Detail = l.describe(contents.Catalog, t.Owner, c.committed, excess)
	}

	return err
}

// checkRows checks the result of setRows against the limit plus the given part of the reserve. The argument temporary
// is the size of the session's temporary rows before the transaction.
func (c *Claim) checkRows(excess, temporary, reserve int64) *sqlstate.Error {
	l := &c.limits.rows
	live := c.committed - c.dropped + excess
	versions := c.committed + c.versions
	if c.versions > l.small() {
		live += l.private.Load() - c.rows
		versions += c.limits.versions.Load() - c.versions
	}

	// The smaller users can take the total above the limit. That must not prevent other roles from updating their rows.
	grows, usedReserve := excess-temporary-c.dropped > 0, min(max(0, c.committed-l.max), l.reserve())
	switch {
	case grows && live > l.max+reserve:
		return sqlstate.Errorf(sqlstate.OutOfMemory, "out of table memory: the limit for all tables together is %s",
			budget.Size(l.max)).
			WithHint("seqd is designed for small tables, such as test fixtures. Keep application data in your main database, or increase --table-memory. " +
				"pg_total_relation_size shows the size of a table.")
	case versions > 2*l.max+usedReserve+reserve:
		return sqlstate.New(sqlstate.OutOfMemory, "out of table memory: open transactions keep too many row versions").
			WithDetail("The old and new versions of all rows together can use at most twice the table memory limit. That limit is %s.",
				budget.Size(l.max)).
			WithHint("Commit more often, release savepoints that are no longer needed, or increase --table-memory.")
	}

	return nil
}

// AdmitCommit claims memory for the objects that the transaction is about to commit. A transaction that adds
// no sequences and does not enlarge the catalog is always admitted, so that a full catalog can be repaired.
func (c *Claim) AdmitCommit(p Private) error {
	if c == nil || c.limits.catalog.max == 0 || !p.Tx.ChangesObjects() {
		return nil
	}
	if err := c.admitSequences(p.Tx.SequenceGrowth(), p.Tx.SequenceGrowthByOwner); err != nil {
		return err
	}

	l := &c.limits.catalog
	before := l.measure(p.Tx.Base()) // Both catalogs include the session's temporary objects.
	err := c.admitObjects(before, l.measure(p.Tx.Catalog())-before, func() (int64, *sqlstate.Error) {
		room, leases, why := c.objectReserve(p.Tx.Base(), p.Tx.Catalog(), 0, 0)
		return room + leases, c.errCatalogFull(why)
	})
	if err != nil {
		l.measure(p.Tx.Base()) // Do not let the sizer keep the rejected objects in memory.
	}

	return err
}

// AdmitDatabase claims memory for a new database. The database shares all its objects with its template, except for the
// worker ID leases (see engine.CatalogSizer) and the state of the sequences.
//
// The function lockCopies must exclude its callers on all nodes until the claim has been updated, and make this node
// catch up with the leader.
func (c *Claim) AdmitDatabase(create *engine.CreateDatabase, lockCopies func() error) error {
	if c == nil || c.limits.catalog.max == 0 {
		return nil
	}
	if err := c.admitCopy(create, lockCopies); err != nil {
		return err
	}

	catalog := c.source.Contents().Catalog
	var copied int64
	if template, ok := catalog.DatabaseByOID(create.Template); ok {
		copied = template.LeaseBytes()
	}

	growth := engine.Footprint(&create.Database) + copied

	return c.admitObjects(c.limits.catalog.measure(catalog)+c.objects, growth, func() (int64, *sqlstate.Error) {
		room, leases, why := c.objectReserve(catalog, catalog, create.Database.Owner, growth)
		if copied == 0 {
			return room + leases, c.errCatalogFull(why)
		}

		return room, c.errCatalogFull(why).
			WithDetail("The new database needs %s for the worker ID leases of its template. The leases of all databases already use %s. %s",
				budget.Size(copied), budget.Size(leases), why).
			WithHint("Remove the leases from the template, drop databases that are no longer needed, or increase --catalog-memory. " +
				"As a superuser, call seqd.release for the rows of seqd.leases(), and then seqd.free for the rows of seqd.ended_leases(). " +
				"Stop the holders first.")
	})
}

// admitObjects claims growth bytes. The argument before is the size of the catalog that the session sees. If the limit
// is exceeded, the function reserve returns by how many bytes that is allowed, and the error for a larger excess.
func (c *Claim) admitObjects(before, growth int64, reserve func() (int64, *sqlstate.Error)) error {
	if growth <= 0 {
		return nil
	}

	l := &c.limits.catalog
	c.setObjects(c.objects + growth)
	used := before + growth
	if c.objects > l.small() {
		used += l.private.Load() - c.objects
	}
	if used <= l.max {
		return nil
	}

	room, full := reserve()
	if used <= l.max+room {
		return nil
	}

	c.setObjects(c.objects - growth)
	return full
}

// errCatalogFull returns the error for a change that exceeds --catalog-memory. The argument comes from objectReserve.
func (c *Claim) errCatalogFull(why string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.OutOfMemory,
		"out of catalog memory: the limit for all object definitions together is %s",
		budget.Size(c.limits.catalog.max)).
		WithDetail("%s", why).
		WithHint("Drop objects or comments that are no longer needed, or increase --catalog-memory. pg_shdepend lists the objects of each role.")
}

// Committed updates the claim after tx has committed, and logs a warning if a limit is nearly reached.
func (c *Claim) Committed(temp *engine.Temp, tx *engine.Tx) {
	if c == nil {
		return
	}

	c.Update(Private{Temp: temp})
	contents := c.source.Contents()
	c.limits.rows.warnIfNearlyFull(contents)

	if tx.ChangesObjects() {
		c.limits.catalog.warnIfNearlyFull(contents.Catalog)
		c.limits.sequences.alarm.observe(c.limits.sequenceState(contents.Catalog))
	}
}
