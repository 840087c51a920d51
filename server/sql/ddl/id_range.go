package ddl

import (
	"fmt"
	"math"
	"slices"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/engine/sequence/idrange"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// This file implements --ids (see package idrange). A new sequence gets an offset. When its options or its columns
// change, it gets another offset if necessary, and its position moves by the difference. A position that setval or
// RESTART WITH has put outside the range stays where it is. A used sequence moves backward only if its position no
// longer fits, because the lower values may have been inserted explicitly.
//
// Invariant: a sequence that has lost its offset never gets one again.

// addSequence creates a sequence, in a range of its own if the server asks for that.
func (s *executor) addSequence(n engine.NewSequence) error {
	if err := s.createWithOffset(n); err != nil {
		return err
	}
	return s.SequenceCreated(n.OID)
}

func (s *executor) createWithOffset(n engine.NewSequence) error {
	pool := s.IDs().PoolFor(n.Definition.Params, math.MaxInt64)
	// RESTART can make the position differ from START.
	if pool == (idrange.Pool{}) || n.Definition.State.LastValue != n.Definition.Params.Start {
		return s.Changes().CreateSequence(n)
	}

	offset := s.chooseOffset(&engine.Sequence{
		OID:    n.OID,
		Schema: n.Schema,
		Name:   n.Name,
		Params: n.Definition.Params,
	}, pool)
	n.Definition.State.LastValue += int64(offset)
	if err := s.Changes().CreateSequence(n); err != nil {
		return err
	}

	return s.Changes().SetIDOffset(n.OID, offset)
}

// offsetOf returns the offset of a sequence, which is 0 without --ids.
func (s *executor) offsetOf(seq engine.OID) idrange.Offset {
	if !s.IDs().Enabled() {
		return 0
	}
	return s.Database().IDOffset(seq)
}

// chooseOffset returns the offset of a range that no other sequence of the database starts in.
func (s *executor) chooseOffset(seq *engine.Sequence, pool idrange.Pool) idrange.Offset {
	db := s.Database()
	name := seq.Name
	// The name of a temporary schema varies.
	if schema, ok := db.SchemaByOID(seq.Schema); ok && !engine.IsTemporary(seq.OID) {
		name = schema.Name + "." + name
	}

	used := make([]int64, 0, db.SequenceCount())
	for other := range db.Sequences {
		if other.OID != seq.OID {
			used = append(used, other.Params.Start+int64(db.IDOffset(other.OID)))
		}
	}

	offset, free := pool.Choose(name, seq.Params.Increment, used)
	if !free {
		s.Notice(sqlstate.Warningf(sqlstate.Warning,
			"sequence \"%s\" shares its range of IDs with another sequence", seq.Name).
			WithDetail("The database has more sequences of this size than --ids has ranges."))
	}

	return offset
}

// resolveAlter applies the options of ALTER SEQUENCE to a locked sequence, and adapts its offset to the result.
func (s *executor) resolveAlter(
	seq *engine.Sequence, pos engine.Position, options []engine.Option,
) (engine.Definition, error) {
	actual, old := engine.Definition{Params: seq.Params, State: pos.State}, s.offsetOf(seq.OID)
	if old == 0 {
		return engine.AlterOptions(actual, options)
	}

	// New bounds are first checked against the position that PostgreSQL would have. A client may also have derived them
	// from an ID that it has seen, so the actual position of a used sequence is the second choice.
	unshifted := actual
	inRange := old.Covers(pos.State.LastValue)
	if inRange {
		unshifted.State.LastValue -= int64(old)
	}

	used := hasMoved(pos.State, old)
	d, err := engine.AlterOptions(unshifted, options)
	if err != nil && used {
		d, err = engine.AlterOptions(actual, options)
		inRange = false
	}
	if err != nil {
		return d, err
	}

	next := *seq
	offset := old
	next.Params = d.Params
	if next.Params != seq.Params {
		pool := s.IDs().PoolFor(next.Params, s.narrowestColumn(&next).limit)
		if pool != old.Pool() || (int64(old)%next.Params.Increment != 0 && !used) {
			offset = s.chooseOffset(&next, pool)
		}
	}

	switch {
	case slices.ContainsFunc(options, func(o engine.Option) bool {
		return o.Kind == engine.OptionRestart && o.Value == ""
	}):
		d.State.LastValue += int64(offset)
	case inRange && !d.Restarted:
		d.State.LastValue = pos.State.LastValue
		s.move(&next, &d, old, offset)
	}

	return d, s.Changes().SetIDOffset(seq.OID, offset)
}

// hasMoved reports whether nextval or setval has moved a sequence from the start of its range.
func hasMoved(at sequence.State, offset idrange.Offset) bool {
	return at.IsCalled || at.LastValue != int64(offset)+1
}

// move shifts the position in d by the change of the sequence's offset.
func (s *executor) move(seq *engine.Sequence, d *engine.Definition, old, offset idrange.Offset) {
	by := offset - old
	backward := by < 0 && hasMoved(d.State, old)
	if by == 0 || (backward && d.State.LastValue < min(seq.Params.Max, s.narrowestColumn(seq).limit)) {
		return
	}

	d.State.LastValue += int64(by)
	d.Restarted = true
	if backward {
		s.Notice(sqlstate.Warningf(sqlstate.Warning, "sequence \"%s\" now returns lower IDs than before", seq.Name).
			WithDetail("The range that --ids had chosen no longer fits. The sequence has moved to %d, and existing rows keep their IDs.",
				d.State.LastValue))
	}
}

// moveToPool gives a sequence with an offset a range in another pool. It returns the sequence's new definition and
// position.
func (s *executor) moveToPool(seq *engine.Sequence, pool idrange.Pool) (*engine.Sequence, engine.Position, error) {
	seq, pos, err := s.lockExclusive(seq)
	if err != nil {
		return nil, pos, err
	}

	d, old, offset := engine.Definition{Params: seq.Params, State: pos.State},
		s.offsetOf(seq.OID), s.chooseOffset(seq, pool)
	if old.Covers(d.State.LastValue) {
		s.move(seq, &d, old, offset)
	}
	if err := s.redefine(seq, *seq, d, pos); err != nil {
		return nil, pos, err
	}

	seq, _ = s.Database().SequenceByOID(seq.OID)
	pos.State = d.State
	return seq, pos, s.Changes().SetIDOffset(seq.OID, offset)
}

// dropOffset prepares a locked sequence for time-ordered or shuffled values, which need no range.
func (s *executor) dropOffset(seq *engine.Sequence, pos engine.Position) (*engine.Sequence, engine.Position, error) {
	if s.offsetOf(seq.OID) == 0 {
		return seq, pos, nil
	}
	return s.moveToPool(seq, idrange.Pool{})
}

// fitRange moves a sequence to the pool that its columns need. As with ALTER SEQUENCE, only its owner can do that.
func (s *executor) fitRange(oid engine.OID) error {
	old := s.offsetOf(oid)
	seq, ok := s.Database().SequenceByOID(oid)
	if old == 0 || !ok || s.mustOwnRelation(seq) != nil {
		return nil
	}

	narrowest := s.narrowestColumn(seq)
	pool := s.IDs().PoolFor(seq.Params, narrowest.limit)
	if pool == old.Pool() {
		return nil
	}
	if pool != s.IDs().PoolFor(seq.Params, math.MaxInt64) {
		s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion,
			"%s limits the IDs that --ids gives to sequence \"%s\"", narrowest.what, seq.Name))
	}

	_, _, err := s.moveToPool(seq, pool)
	return err
}

// fitRanges calls fitRange for each sequence whose values can reach a new or changed table.
func (s *executor) fitRanges(t *engine.Table) error {
	if !s.IDs().Enabled() {
		return nil
	}

	db := s.Database()
	var sequences []engine.OID
	for tables, i := []*engine.Table{t}, 0; i < len(tables); i++ {
		db.OwnedSequences(tables[i].OID, func(seq *engine.Sequence) bool {
			sequences = append(sequences, seq.OID)
			return true
		})

		for j := range tables[i].Columns {
			if c := &tables[i].Columns[j]; c.Default != nil {
				sequences = append(append(sequences, c.Default.Sequences...), s.sequenceNamedByDefault(c))
			}
		}

		for _, c := range tables[i].Constraints {
			// A column of t can reference a key that is itself a foreign key.
			parent, ok := db.TableByOID(c.References)
			if ok && (i == 0 || isIndexedUniquely(db, tables[i], c.Columns)) && !slices.Contains(tables, parent) {
				tables = append(tables, parent)
			}
		}
	}

	return s.fitEach(sequences)
}

func (s *executor) fitEach(sequences []engine.OID) error {
	slices.Sort(sequences)
	for _, oid := range slices.Compact(sequences) {
		if err := s.fitRange(oid); err != nil {
			return err
		}
	}

	return nil
}

// isIndexedUniquely reports whether one of the columns is part of a unique index, so that a foreign key can
// reference it.
func isIndexedUniquely(db *engine.Database, t *engine.Table, columns []int16) (found bool) {
	db.IndexesOf(t.OID, func(i *engine.Index) bool {
		found = i.Unique &&
			slices.ContainsFunc(i.Columns, func(c engine.IndexColumn) bool {
				return slices.Contains(columns, c.Number)
			})
		return !found
	})
	return found
}

// columnLimit is the largest ID that a column or a domain can hold.
type columnLimit struct {
	what  string
	limit int64
}

// narrowestColumn examines the columns and domains that a sequence fills, and the foreign keys that reference those
// columns directly or indirectly. The limit is 0 if a default or a generated column computes something from the ID, as
// lpad(nextval('s')::text, 6, '0') does.
func (s *executor) narrowestColumn(seq *engine.Sequence) columnLimit {
	type place struct {
		t *engine.Table
		n int16
	}

	narrowest := columnLimit{limit: math.MaxInt64}
	note := func(limit int64, format string, names ...any) {
		if limit < narrowest.limit {
			narrowest = columnLimit{fmt.Sprintf(format, names...), limit}
		}
	}

	const column, domain = "column \"%s\" of table \"%s\"", "domain \"%s\""
	for _, t := range s.Database().DomainsUsing(seq.OID) {
		if t.Domain.Default != "nextval("+engine.RelationText(seq.OID)+")" {
			note(0, domain, t.Name)
		}
		note(largestID(&engine.Column{Type: t.Domain.Type, Typmod: t.Domain.Typmod}), domain, t.Name)
	}

	var places []place
	for _, t := range s.tablesUsing(seq) {
		for i := range t.Columns {
			switch c := &t.Columns[i]; {
			case !c.Dropped && c.Default != nil && slices.Contains(c.Default.Sequences, seq.OID) &&
				s.defaultSequence(c) != seq.OID:
				note(0, column, c.Name, t.Name)
			case s.fillsColumn(seq, t, i):
				places = append(places, place{t, int16(i + 1)})
			}
		}
	}

	for i := 0; i < len(places); i++ {
		at := places[i]
		for j := range at.t.Columns {
			if c := &at.t.Columns[j]; j+1 == int(at.n) {
				note(largestID(c), column, c.Name, at.t.Name)
			} else if !c.Dropped && c.Generated && slices.Contains(c.From, at.n) {
				note(0, column, c.Name, at.t.Name)
			}
		}

		s.Database().Referencing(at.t.OID, func(child *engine.Table) bool {
			for _, key := range child.Constraints {
				j := slices.Index(key.ReferencedColumns, at.n)
				if key.References == at.t.OID && j >= 0 && !slices.Contains(places, place{child, key.Columns[j]}) {
					places = append(places, place{child, key.Columns[j]})
				}
			}
			return true
		})
	}

	return narrowest
}

// largestID returns the number up to which a column holds all integers exactly.
func largestID(c *engine.Column) int64 {
	if _, most, narrow := c.IntegerRange(); narrow {
		return most
	}

	switch typ, length := pgtypes.OID(c.Type), int(c.Typmod)-4; {
	case typ == pgtypes.Float4:
		return 1 << 24
	case typ == pgtypes.Float8:
		return 1 << 53
	case typ == pgtypes.Oid:
		return math.MaxUint32
	case (typ == pgtypes.Varchar || typ == pgtypes.BPChar) && length > 0 && length <= 18:
		return int64(math.Pow10(length)) - 1
	}

	return math.MaxInt64
}
