package pginspect

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// batchSize is the number of sequences or tables that one query reads. With batching, ten thousand of them take
// only seconds.
const batchSize = 100

// ReadPositions reads the current position of each sequence. It selects from the sequences themselves, because
// pg_sequences shows no last_value for a sequence that was reset or never used.
func (db *Database) ReadPositions(ctx context.Context, conn *Conn, sequences []*Sequence) error {
	byOID := map[uint32]*Sequence{}
	for _, s := range sequences {
		byOID[s.OID], s.Read = s, false
	}
	return db.queryAll(ctx, conn, len(sequences), func(i int) (name, query string) {
		s := sequences[i]
		return s.SQL(), fmt.Sprintf("SELECT %d::int8, last_value, is_called FROM %s", s.OID, s.SQL())
	}, func(rows pgx.Rows) error {
		var oid, last int64
		var called bool
		err := rows.Scan(&oid, &last, &called)
		if s := byOID[uint32(oid)]; err == nil && s != nil {
			s.Last, s.Called, s.Read = last, called, true
		}
		return err
	})
}

// queryAll runs n queries that return the same columns, batched with UNION ALL, and calls row for each result row.
// If a batch fails, its queries are retried one by one, and those that fail again are recorded in db.Unread.
func (db *Database) queryAll(ctx context.Context, conn *Conn, n int, query func(i int) (name, query string), row func(pgx.Rows) error) error {
	ask := func(sql string) error {
		rows, err := conn.Query(ctx, sql)
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			if err := row(rows); err != nil {
				return err
			}
		}
		return rows.Err()
	}
	for from := 0; from < n; from += batchSize {
		to := min(from+batchSize, n)
		parts := make([]string, 0, batchSize)
		for i := from; i < to; i++ {
			_, sql := query(i)
			parts = append(parts, "("+sql+")")
		}
		if err := ask(strings.Join(parts, " UNION ALL ")); err == nil {
			continue
		} else if conn.IsClosed() || ctx.Err() != nil {
			return err
		}
		for i := from; i < to; i++ {
			name, sql := query(i)
			err := ask(sql)
			if conn.IsClosed() || ctx.Err() != nil {
				return err
			}
			if err != nil {
				db.Unread = append(db.Unread, Unread{name, Reason(err)})
			}
		}
	}
	return nil
}

// Conflict describes values that a column already contains although its sequence has yet to return them.
type Conflict struct {
	Sequence *Sequence
	Column   *Column
	First    int64 // the conflicting value that the sequence will reach first
	Last     int64 // the conflicting value that the sequence will reach last
	found    bool
}

// ReadConflicts finds the columns that contain values that their sequence has yet to return. If no index can be
// used, a table is scanned only if its size is at most unindexed bytes. Larger tables are recorded in db.Unread.
func (db *Database) ReadConflicts(ctx context.Context, conn *Conn, unindexed int64) ([]Conflict, error) {
	var asked []Conflict
	for _, s := range db.Sequences {
		for _, c := range s.Columns {
			if _, more := s.Next(); !s.Read || !more || s.Cycle || !c.HoldsValues() || c.Table.Bytes == 0 {
				continue
			}
			if !c.Formula.Plain() && !c.Table.Unique(c.Number) {
				continue // in a non-unique column, a matching label need not come from the sequence
			}
			if why := c.scanReason(); why != "" && c.Table.Bytes > unindexed {
				why = fmt.Sprintf("%s, and the table (%d MiB) is too large for a full scan; raise --scan to check it", why, c.Table.Bytes>>20)
				db.Unread = append(db.Unread, Unread{c.SQL(), why})
				continue
			}
			asked = append(asked, Conflict{Sequence: s, Column: c})
		}
	}
	if err := db.queryValues(ctx, conn, asked, func(b *Conflict) (string, *int64) { return b.query(true), &b.Last }); err != nil {
		return nil, err
	}
	return db.confirmConflicts(ctx, conn, slices.DeleteFunc(asked, func(b Conflict) bool { return !b.found }))
}

// scanReason explains why finding the column's largest number requires a full table scan. It returns "" if an index
// can be used.
func (c *Column) scanReason() string {
	switch {
	case c.Formula.Text:
		return "the column embeds its numbers in text, so no index can find the largest one"
	case !c.Table.HasOrderedIndex(c.Number):
		return "no index starts with this column"
	}
	return ""
}

// queryValues runs one query for each element of asked. The function query returns the SQL and the field that
// receives the result, converted to a sequence value. A NULL result is ignored.
func (db *Database) queryValues(ctx context.Context, conn *Conn, asked []Conflict, query func(*Conflict) (string, *int64)) error {
	return db.queryAll(ctx, conn, len(asked), func(i int) (name, sql string) {
		sql, _ = query(&asked[i])
		return asked[i].Column.SQL(), fmt.Sprintf("SELECT %d::int8, (%s)::int8", i, sql)
	}, func(rows pgx.Rows) error {
		var i int64
		var value *int64
		err := rows.Scan(&i, &value)
		if err == nil && value != nil {
			_, to := query(&asked[i])
			*to, asked[i].found = asked[i].Column.Formula.invert(*value), true
		}
		return err
	})
}

// query returns SQL for the last (if farthest is set) or first value in the column that the sequence has yet to
// return. Only values that the sequence can reach with its INCREMENT count, so interleaved sequences do not
// conflict.
func (b *Conflict) query(farthest bool) string {
	s, f, from := b.Sequence, b.Column.Formula, b.Column.Table.SQL()
	column := Identifier(b.Column.Name)
	if f.Text {
		from = fmt.Sprintf("(SELECT %s AS number FROM %s) AS numbers", f.numberSQL(column), from)
		column = "number"
	}
	next, _ := s.Next()
	begin, end := f.apply(next), f.apply(s.Limit(nil)) // the sequence never reaches values past its limit
	function := "min"
	if s.Ascending() == farthest {
		function = "max"
	}
	where := fmt.Sprintf("%s BETWEEN %d AND %d", column, min(begin, end), max(begin, end))
	if step := s.Increment * f.Factor; step != 1 && step != -1 || b.Column.Type == Numeric {
		where += fmt.Sprintf(" AND (%s::numeric - (%d)) %% %d = 0", column, begin, step)
	}
	return fmt.Sprintf("SELECT %s(%s) FROM %s WHERE %s", function, column, from, where)
}

// confirmConflicts removes false positives from suspects and sets First in the rest. Rows inserted after the
// positions were first read may have taken their values from the sequence, so it reads the positions again. A value
// that was already in the table and is still ahead of the sequence is a real conflict.
func (db *Database) confirmConflicts(ctx context.Context, conn *Conn, suspects []Conflict) ([]Conflict, error) {
	var sequences []*Sequence
	for _, b := range suspects {
		if !slices.Contains(sequences, b.Sequence) {
			sequences = append(sequences, b.Sequence)
		}
	}
	if err := db.ReadPositions(ctx, conn, sequences); err != nil {
		return nil, err
	}
	suspects = slices.DeleteFunc(suspects, func(b Conflict) bool {
		next, more := b.Sequence.Next()
		return !b.Sequence.Read || !more || b.Sequence.Ascending() && b.Last < next || !b.Sequence.Ascending() && b.Last > next
	})
	err := db.queryValues(ctx, conn, suspects, func(b *Conflict) (string, *int64) { return b.query(false), &b.First })
	return suspects, err
}
