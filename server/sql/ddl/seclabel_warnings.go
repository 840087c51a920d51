package ddl

import (
	"slices"
	"strings"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/query"
	"seqd/server/sql/seqlabel"
)

// maxMillisAhead is the time by which a new label can put a sequence ahead of the clock without a warning.
const maxMillisAhead = 5000

// warnDroppedOptions warns about the options that a statement removes without naming them.
func (s *executor) warnDroppedOptions(old, next *engine.Sequence, label sequenceLabel) {
	kept := " " + seqlabel.Of(next, label.Audited).Text(false)
	var dropped, restore []string
	for word := range strings.FieldsSeq(s.labelOf(old).Text(false)) {
		name, value, _ := strings.Cut(word, "=")
		if !strings.Contains(kept, " "+name+"=") && !label.names(name) {
			dropped = append(dropped, word)
		} else if name != "values" || old.Values() == next.Values() { // "epoch" and "shift" require values=time.
			continue
		}
		restore = append(restore, name+" = '"+value+"'")
	}

	if len(dropped) > 0 {
		s.Notice(sqlstate.Warningf(sqlstate.Warning, "options of sequence \"%s\" were removed: %s",
			old.Name, strings.Join(dropped, " ")).
			WithHint("To restore them, run: ALTER SEQUENCE %s SET (%s)",
				s.DisplayName(old), strings.Join(restore, ", ")))
	}
}

// warnShuffledRestart warns if RESTART WITH sets the position of a shuffled sequence, because the argument is easily
// mistaken for an ID. The sequence was at the position "from".
func (s *executor) warnShuffledRestart(old *engine.Sequence, d engine.Definition, from sequence.State) {
	to := d.State.LastValue
	p := d.Params
	if old.Values() != engine.ShuffledValues || !d.Restarted || to == p.Min ||
		to == old.Params.Start || s.RestoringDump() {
		return
	}

	w := sqlstate.Warningf(sqlstate.Warning,
		"RESTART sets the position of shuffled sequence \"%s\", not its next value", old.Name).
		WithDetail("Position %d leaves %d of %d values. A position is unrelated to the IDs that the sequence has returned, such as max(id).",
			to, uint64(p.Max)-uint64(to)+1, uint64(p.Max)-uint64(p.Min)+1)
	if sameRange(old.Params, p) && from.LastValue < p.Max {
		if from.IsCalled {
			from.LastValue++
		}
		w = w.WithHint("To undo the change before the next call of nextval, run: ALTER SEQUENCE %s RESTART WITH %d",
			s.DisplayName(old), from.LastValue)
	}

	s.Notice(w)
}

// warnAheadOfClock warns if the position of a time-ordered sequence encodes a future time.
func (s *executor) warnAheadOfClock(seq *engine.Sequence, lastValue int64) {
	layout, _ := seq.TimeOrder()
	if at := layout.Time(lastValue); at > time.Now().UnixMilli()+maxMillisAhead {
		s.Notice(sqlstate.Warningf(sqlstate.Warning,
			"time-ordered sequence \"%s\" is ahead of the clock: its position encodes %s UTC",
			seq.Name, time.UnixMilli(at).UTC().Format(time.DateTime)).
			WithDetail("The sequence never moves backward. Until the clock catches up, its values are unique but do not encode the time of their allocation.").
			WithHint("Set an earlier \"epoch\" or a larger \"shift\" with ALTER SEQUENCE ... SET. If another generator created the existing IDs, use the same epoch and shift as that generator."))
	}
}

// warnShuffledKeys warns about the possible key columns that the statement has connected to a shuffled sequence, and
// about such columns that it has made part of the primary key. It runs last, because one statement can add both a
// shuffled column and another primary key.
func (s *executor) warnShuffledKeys() {
	if s.shuffled == nil || s.RestoringDump() {
		return
	}

	for _, pair := range s.shuffled {
		t, seq, now := s.shuffledColumns(s.Database(), pair)
		old, _, before := s.shuffledColumns(s.atStart, pair)
		for _, n := range now {
			connected := !slices.Contains(before, n)
			if (connected && query.MayBeKey(t, n)) ||
				(!connected && slices.Contains(query.PrimaryKey(t), n) && !slices.Contains(query.PrimaryKey(old), n)) {
				s.Notice(query.ShuffledKeyWarning(t, n, seq))
			}
		}
	}
}

// shuffledColumns looks up a table and a sequence. If the sequence is shuffled, it also returns the numbers of the
// columns that the sequence fills.
func (s *executor) shuffledColumns(
	db *engine.Database, pair [2]engine.OID,
) (t *engine.Table, seq *engine.Sequence, columns []int16) {
	t, hasTable := db.TableByOID(pair[0])
	seq, hasSequence := db.SequenceByOID(pair[1])
	if hasTable && hasSequence && seq.Values() == engine.ShuffledValues {
		for i := range t.Columns {
			if s.fillsColumn(seq, t, i) {
				columns = append(columns, int16(i+1))
			}
		}
	}

	return t, seq, columns
}

// tablesUsing returns the table that owns a sequence, and the tables that use the sequence in a column default.
func (s *executor) tablesUsing(seq *engine.Sequence) (tables []*engine.Table) {
	db := s.Database()
	db.DefaultUsers(seq.OID, func(t *engine.Table) bool {
		if t.OID != seq.OwnedBy.Table {
			tables = append(tables, t)
		}
		return true
	})

	// A default that passes the name as text has no dependency on the sequence, so no index lists its table.
	for t := range db.Tables {
		for i := range t.Columns {
			if s.sequenceNamedByDefault(&t.Columns[i]) == seq.OID && t.OID != seq.OwnedBy.Table &&
				!slices.Contains(tables, t) {
				tables = append(tables, t)
			}
		}
	}

	if t, ok := db.TableByOID(seq.OwnedBy.Table); ok {
		tables = slices.Insert(tables, 0, t)
	}

	return tables
}

// fillsColumn reports whether the column with index i owns the sequence, or has just a call of nextval on the sequence
// as its default.
func (s *executor) fillsColumn(seq *engine.Sequence, t *engine.Table, i int) bool {
	c := &t.Columns[i]
	return !c.Dropped &&
		((seq.OwnedBy.Table == t.OID && int(seq.OwnedBy.Column) == i+1) || s.defaultSequence(c) == seq.OID)
}
