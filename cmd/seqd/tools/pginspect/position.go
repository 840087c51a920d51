package pginspect

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// together is how many sequences, or tables, a query asks about: ten thousand of them take seconds.
const together = 100

// ReadPositions reads where sequences stand. pg_sequences does not tell it for one that was set back
// or never used, so the sequences themselves are read.
func (db *Database) ReadPositions(ctx context.Context, conn *pgx.Conn, sequences []*Sequence) error {
	byOID := map[uint32]*Sequence{}
	for _, s := range sequences {
		byOID[s.OID], s.Read = s, false
	}
	return db.all(ctx, conn, len(sequences), func(i int) (name, query string) {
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

// all asks n queries of the same columns, many at once. If one of them fails it is left out, and
// told in Unread.
func (db *Database) all(ctx context.Context, conn *pgx.Conn, n int, query func(i int) (name, query string), row func(pgx.Rows) error) error {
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
	for from := 0; from < n; from += together {
		to := min(from+together, n)
		parts := make([]string, 0, together)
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

// Beyond is what a column holds of the values that its sequence has yet to give.
type Beyond struct {
	Sequence *Sequence
	Column   *Column
	First    int64 // the one that the sequence meets first
	Last     int64 // the farthest
	found    bool
}

// ReadBeyond looks for rows whose value the sequence has yet to give. Where no index helps it looks
// at tables up to so many bytes.
func (db *Database) ReadBeyond(ctx context.Context, conn *pgx.Conn, unindexed int64) ([]Beyond, error) {
	var asked []Beyond
	for _, s := range db.Sequences {
		for _, c := range s.Columns {
			if _, more := s.Next(); !s.Read || !more || s.Cycle || !c.Draws() || c.Formula == nil || c.Table.Bytes == 0 {
				continue
			}
			if !c.Formula.Plain() && !c.Table.Unique(c.Number) {
				continue // a label with a number in it may be anybody's
			}
			if why := c.slow(); why != "" && c.Table.Bytes > unindexed {
				why = fmt.Sprintf("%s, and the table (%d MiB) is too large for a full scan; raise --scan to check it", why, c.Table.Bytes>>20)
				db.Unread = append(db.Unread, Unread{c.SQL(), why})
				continue
			}
			asked = append(asked, Beyond{Sequence: s, Column: c})
		}
	}
	if err := db.farthest(ctx, conn, asked, func(b *Beyond) (string, *int64) { return b.query(true), &b.Last }); err != nil {
		return nil, err
	}
	return db.stillBeyond(ctx, conn, slices.DeleteFunc(asked, func(b Beyond) bool { return !b.found }))
}

// slow tells why the whole table must be read to find the greatest number of a column; "": an index finds it.
func (c *Column) slow() string {
	switch {
	case c.Formula.Text:
		return "the column embeds its numbers in text, so no index can find the largest one"
	case !c.Table.Find(c.Number):
		return "no index starts with this column"
	}
	return ""
}

// farthest asks a query for each, and stores its value, if there is one.
func (db *Database) farthest(ctx context.Context, conn *pgx.Conn, asked []Beyond, query func(*Beyond) (string, *int64)) error {
	return db.all(ctx, conn, len(asked), func(i int) (name, sql string) {
		sql, _ = query(&asked[i])
		return asked[i].Column.SQL(), fmt.Sprintf("SELECT %d::int8, (%s)::int8", i, sql)
	}, func(rows pgx.Rows) error {
		var i int64
		var value *int64
		err := rows.Scan(&i, &value)
		if err == nil && value != nil {
			_, to := query(&asked[i])
			*to, asked[i].found = asked[i].Column.Formula.from(*value), true
		}
		return err
	})
}

// query asks for the farthest, or the first, row that is on the sequence's way. Of an interleaved
// sequence only every INCREMENTth value is.
func (b *Beyond) query(farthest bool) string {
	s, f, from := b.Sequence, b.Column.Formula, b.Column.Table.SQL()
	column := Identifier(b.Column.Name)
	if f.Text {
		from = fmt.Sprintf("(SELECT %s AS number FROM %s) AS numbers", f.number(column), from)
		column = "number"
	}
	next, _ := s.Next()
	begin, end := f.of(next), f.of(s.Limit(nil)) // rows behind its limit are not on its way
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

// stillBeyond reads the positions again. Rows that came between the first reading and the look at
// the table may have their values from the sequence; what was in the table before the second
// reading, and is beyond that, has not.
func (db *Database) stillBeyond(ctx context.Context, conn *pgx.Conn, suspects []Beyond) ([]Beyond, error) {
	var sequences []*Sequence
	for _, b := range suspects {
		if !slices.Contains(sequences, b.Sequence) {
			sequences = append(sequences, b.Sequence)
		}
	}
	if err := db.ReadPositions(ctx, conn, sequences); err != nil {
		return nil, err
	}
	suspects = slices.DeleteFunc(suspects, func(b Beyond) bool {
		next, more := b.Sequence.Next()
		return !b.Sequence.Read || !more || b.Sequence.Ascending() && b.Last < next || !b.Sequence.Ascending() && b.Last > next
	})
	err := db.farthest(ctx, conn, suspects, func(b *Beyond) (string, *int64) { return b.query(false), &b.First })
	return suspects, err
}
