package ddl

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence/shuffle"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// This file rejects a statement after which a shuffled sequence would return an ID that one of its columns contains.
// Such a statement makes the sequence shuffled, gives it another range, or connects it to a column.

// noteShuffled records that the statement may have connected a table and a sequence, if the sequence is shuffled.
func (s *executor) noteShuffled(t *engine.Table, seq *engine.Sequence) {
	pair := [2]engine.OID{t.OID, seq.OID}
	if seq.Values() == engine.ShuffledValues && t.View == nil && !slices.Contains(s.shuffled, pair) {
		s.shuffled = append(s.shuffled, pair)
	}
}

// noteShuffledSequences calls noteShuffled for each sequence that fills a column of a table.
func (s *executor) noteShuffledSequences(t *engine.Table) {
	db := s.Database()
	for i := range t.Columns {
		if seq, ok := db.SequenceByOID(s.effectiveSequence(db, t, i)); ok {
			s.noteShuffled(t, seq)
		}
	}

	db.OwnedSequences(t.OID, func(seq *engine.Sequence) bool {
		s.noteShuffled(t, seq)
		return true
	})
}

// noteFilledTables calls noteShuffled for each table in which a sequence fills a column.
func (s *executor) noteFilledTables(seq *engine.Sequence) {
	db := s.Database()
	for t := range db.Tables {
		for i := range t.Columns {
			if s.connectionOf(db, seq, t, i) != unconnected {
				s.noteShuffled(t, seq)
			}
		}
	}
}

// nextvalWithCasts matches a stored default that calls nextval, and at most casts the result. The submatch is the call.
var nextvalWithCasts = regexp.MustCompile(
	`^\(*(nextval\((?:\((?:'[^']*'|[^()'])*\))?[^()]*\))(?:\)*::[\w .\x03]+(?:\([0-9,]+\))?)*\)*$`)

// effectiveSequence is like defaultSequence for the column with index i, but also considers casts of the result, and
// the default of the column's domain.
func (s *executor) effectiveSequence(db *engine.Database, t *engine.Table, i int) engine.OID {
	c := &t.Columns[i]
	if c.Dropped || (c.Default == nil && c.Domain == engine.InvalidOID) {
		return engine.InvalidOID
	}

	var text string
	var named []engine.OID
	if d := c.Default; d != nil {
		text, named = strings.Join(d.Pieces, ""), d.Sequences
	} else {
		text = query.DefaultText(db, t, int16(i+1))
		named = engine.RelationsNamed(text)
	}

	switch call := nextvalWithCasts.FindStringSubmatch(text); {
	case call == nil:
		return engine.InvalidOID
	case len(named) == 1:
		return named[0]
	default:
		return s.sequenceNamedByDefault(&engine.Column{Default: &engine.Default{Pieces: call[1:]}})
	}
}

// connection says how closely a sequence is tied to a column.
type connection byte

const (
	unconnected connection = iota
	byOwnership
	byDefault
)

// connectionOf returns the connection between a sequence and the column with index i, which need not exist.
func (s *executor) connectionOf(db *engine.Database, seq *engine.Sequence, t *engine.Table, i int) connection {
	switch {
	case t == nil || i >= len(t.Columns) || t.Columns[i].Dropped:
		return unconnected
	case s.effectiveSequence(db, t, i) == seq.OID:
		return byDefault
	case seq.OwnedBy.Table == t.OID && int(seq.OwnedBy.Column) == i+1:
		return byOwnership
	}

	return unconnected
}

// checkStoredIDs checks the tables and sequences that the statement has noted. It runs last, when the rows are final.
func (s *executor) checkStoredIDs() error {
	if s.shuffled == nil || s.trustsRanges() {
		return nil
	}

	for _, pair := range s.shuffled {
		if err := s.checkStoredIDsOf(pair[0], pair[1]); err != nil {
			return err
		}
	}

	return nil
}

// checkStoredIDsOf is checkStoredIDs for one table and one sequence. It reads only a table that the current role owns
// or can read, so that the error reveals nothing about other tables.
func (s *executor) checkStoredIDsOf(table, sequence engine.OID) error {
	t, hasTable := s.Database().TableByOID(table)
	seq, hasSequence := s.Database().SequenceByOID(sequence)
	if !hasTable || !hasSequence ||
		(!s.Authority().Owns(s.CurrentRole().OID, t.Owner) && s.Evaluator().Allow(table, acl.Select) != nil) {
		return nil
	}

	oldTable, _ := s.atStart.TableByOID(table)
	old, existed := s.atStart.SequenceByOID(sequence)
	added := !existed || old.Values() != engine.ShuffledValues
	reordered := added || !sameRange(old.Params, seq.Params)

	for i, c := range t.Columns {
		before := unconnected
		if !reordered {
			before = s.connectionOf(s.atStart, old, oldTable, i)
		}
		if s.connectionOf(s.Database(), seq, t, i) <= before {
			continue
		}

		found, err := s.wouldRepeat(seq, table, int16(i+1), added)
		if err != nil {
			return err
		}
		if !found {
			continue
		}

		column := fmt.Sprintf("column \"%s\" of table \"%s\"", c.Name, t.Name)
		if added {
			return errRangeUsed(seq, column+" already contains values in its range").
				WithHint("%s", s.moveRangeHint(seq, "all existing IDs"))
		}

		e := sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"shuffled sequence \"%s\" would return values that %s already contains", seq.Name, column).
			WithDetail("The sequence can return any value from %d to %d that it has not returned yet.",
				seq.Params.Min, seq.Params.Max)
		if reordered {
			return e.WithHint("Choose a range above all existing IDs.")
		}

		return e.WithHint("Use a new sequence whose MINVALUE is above all existing IDs. If the IDs come from a sequence with the same secret and range, you can instead first run: SELECT seqd.advance_shuffled('%s', array_agg(%s::bigint)) FROM %s",
			strings.ReplaceAll(s.DisplayName(seq), "'", "''"), parser.QuoteIdent(c.Name), s.DisplayName(t))
	}

	return nil
}

// wouldRepeat reports whether a column contains a value that a shuffled sequence has yet to return. If isNew is set,
// the sequence has not returned any.
func (s *executor) wouldRepeat(seq *engine.Sequence, table engine.OID, column int16, isNew bool) (bool, error) {
	if !isNew && s.Catalog().Missing(s.Database(), seq, nil).Secret != "" {
		return false, nil // The positions are unknown until the sequence has its secret again.
	}
	if err := s.LockTable(table, engine.AccessShare); err != nil {
		return false, err
	}

	t, ok := s.Database().TableByOID(table) // The table may have changed during the wait.
	if !ok || t.ColumnAt(column) == nil {
		return false, nil
	}

	permutation := shuffle.For(seq.Permutation())
	found := false
	last := seq.Params.Min // The highest position of a stored ID.
	err := query.EachID(s.Evaluator(), t, column, func(id int64) bool {
		if seq.Params.InBounds(id) {
			found = true
			last = max(last, permutation.Position(id))
		}
		return !found || !isNew
	})
	if err != nil || !found || isNew {
		return found, err
	}

	// The position is read after the rows, because other sessions can still allocate and insert values.
	at, err := s.Evaluator().Sequences().State(seq.OID)
	if err != nil {
		return false, err
	}

	// A role that cannot see the secret must not be able to test whether the sequence has returned a given value.
	if !seq.SecretVisibleTo(s.Authority(), s.CurrentRole().OID) {
		last = seq.Params.Min
	}

	return last > at.LastValue || (last == at.LastValue && !at.IsCalled), nil
}
