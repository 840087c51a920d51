// Package pginspect reads which sequences a PostgreSQL database has, which columns they feed, and
// where they stand. It knows the catalogs of PostgreSQL from 12 on, and those of servers that
// imitate them.
package pginspect

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"seqd/engine/sql/parser"
)

// Database is what was read of one database.
type Database struct {
	Name      string
	Server    string // where it is, without a password
	Version   string
	Standby   bool
	Sequences []*Sequence
	Unread    []Unread
}

// Unread is what could not be looked at.
type Unread struct {
	What string // a sequence or a column as SQL writes it, or words
	Why  string
}

// String is a line for people.
func (u Unread) String() string { return u.What + ": " + u.Why }

// Sequence is a sequence with its parameters and position.
type Sequence struct {
	OID       uint32
	Schema    string
	Name      string
	Type      Type
	Start     int64
	Increment int64
	Min, Max  int64
	Cache     int64
	Cycle     bool

	Last   int64 // the position: the value given last, or, if Called is false, the one to be given next
	Called bool
	Read   bool // the position is known

	Owner   string    // a role, as SQL writes it
	Foreign bool      // it is part of an extension, which alone knows what is right
	Users   []string  // the roles that were given the right to draw
	Columns []*Column // the columns that it feeds or that own it
	Comment string
	Fed     bool // its bounds are those of a block that seqd feed has given it
}

// FedMark begins the note that seqd feed keeps at the end of a sequence's comment.
const FedMark = "seqd feed: {"

// Column is a column of a table that a sequence belongs to or feeds.
type Column struct {
	Table    *Table
	Name     string
	Number   int16
	Type     Type
	Identity bool
	Default  string   // the expression, if a default draws from the sequence
	ByName   bool     // it names the sequence in a text, which is looked up each time
	Owner    bool     // the sequence is dropped with the column
	Room     int      // the digits before the point, or the characters, that its type has room for; 0: any number
	Formula  *Formula // how its value is made of the sequence's; nil: nobody knows
}

// Table is a table, or the root of a tree of partitions.
type Table struct {
	OID       uint32
	Schema    string
	Name      string
	Owner     string // a role, as SQL writes it
	Bytes     int64
	PerSecond float64 // rows inserted; 0: not known
	Indexes   []Index
}

// Index is one that can find a column's greatest value, or keeps its values apart.
type Index struct {
	Columns []int16
	Unique  bool
	Partial bool
	Ordered bool // a B-tree
}

// Type is a type of numbers, or Other.
type Type int

// The types that a sequence may have, and those that only columns have: Numeric, and Other for all else.
const (
	Other Type = iota
	SmallInt
	Integer
	BigInt
	Numeric
)

// Bounds are the least and the greatest value of a type.
func (t Type) Bounds() (lowest, highest int64) {
	switch t {
	case SmallInt:
		return math.MinInt16, math.MaxInt16
	case Integer:
		return math.MinInt32, math.MaxInt32
	}
	return math.MinInt64, math.MaxInt64
}

// String is the name of the type in SQL.
func (t Type) String() string {
	return [...]string{"other", "smallint", "integer", "bigint", "numeric"}[t]
}

// SQL is the name as SQL writes it, with its schema.
func (s *Sequence) SQL() string { return Name(s.Schema, s.Name) }

// Literal is the name as a text that regclass reads, as nextval needs it.
func (s *Sequence) Literal() string {
	return Literal(parser.QuoteIdent(s.Schema) + "." + parser.QuoteIdent(s.Name))
}

// SQL is the name as SQL writes it, with its schema.
func (t *Table) SQL() string { return Name(t.Schema, t.Name) }

// SQL is the name as SQL writes it, with those of its table and schema.
func (c *Column) SQL() string { return c.Table.SQL() + "." + Identifier(c.Name) }

// bounds are the least and the greatest value of a sequence that the column has room for.
func (c *Column) bounds() (lowest, highest int64) {
	f := c.Formula
	if f == nil {
		return math.MinInt64, math.MaxInt64
	}
	lowest, highest = math.MinInt64, math.MaxInt64
	digits := c.Room
	if f.Text {
		if digits = f.Most; c.Room > 0 && f.Length >= 0 && (digits == 0 || c.Room-f.Length < digits) {
			digits = max(c.Room-f.Length, 1)
		}
	} else {
		lowest, highest = c.Type.Bounds()
	}
	if digits > 0 && digits < 19 {
		highest = int64(math.Pow10(digits)) - 1
		lowest = max(lowest, -highest)
	}
	return f.values(lowest, highest)
}

// Draws tells whether rows get values of the sequence in this column.
func (c *Column) Draws() bool { return c.Identity || c.Default != "" }

// Ascending tells whether the sequence counts up.
func (s *Sequence) Ascending() bool { return s.Increment > 0 }

// Later tells whether the sequence reaches a after b.
func (s *Sequence) Later(a, b int64) bool { return a != b && a > b == s.Ascending() }

// Next is the value to be given next. It is false when there is none.
func (s *Sequence) Next() (int64, bool) {
	switch {
	case !s.Called:
		return s.Last, true
	case s.Ascending() && s.Last <= s.Max-s.Increment || !s.Ascending() && s.Last >= s.Min-s.Increment:
		return s.Last + s.Increment, true
	case !s.Cycle:
		return 0, false
	case s.Ascending():
		return s.Min, true
	}
	return s.Max, true
}

// Limit is the last value that the sequence can give to a column: that of the tighter of the two.
func (s *Sequence) Limit(c *Column) int64 {
	lowest, highest := int64(math.MinInt64), int64(math.MaxInt64)
	if c != nil {
		lowest, highest = c.bounds()
	}
	if s.Ascending() {
		return min(s.Max, highest)
	}
	return max(s.Min, lowest)
}

// Left is how many values there are up to a limit.
func (s *Sequence) Left(limit int64) uint64 {
	next, ok := s.Next()
	switch {
	case !ok, s.Ascending() && next > limit, !s.Ascending() && next < limit:
		return 0
	case s.Ascending():
		return (uint64(limit)-uint64(next))/uint64(s.Increment) + 1
	}
	return (uint64(next)-uint64(limit))/-uint64(s.Increment) + 1
}

// Find tells whether an index finds the greatest value of a column without a look at all rows.
func (t *Table) Find(column int16) bool {
	for _, i := range t.Indexes {
		if i.Ordered && !i.Partial && i.Columns[0] == column {
			return true
		}
	}
	return false
}

// Unique tells whether no two rows may share a value of a column, alone or with other columns.
func (t *Table) Unique(column int16) bool {
	for _, i := range t.Indexes {
		for _, c := range i.Columns {
			if i.Unique && !i.Partial && c == column {
				return true
			}
		}
	}
	return false
}

// Key tells whether a unique index begins with the column: then its numbers tell rows apart. Behind other
// columns they may count within these.
func (t *Table) Key(column int16) bool {
	return slices.ContainsFunc(t.Indexes, func(i Index) bool {
		return i.Unique && !i.Partial && i.Columns[0] == column
	})
}

// Name is a qualified name as SQL writes it.
func Name(schema, name string) string { return Identifier(schema) + "." + Identifier(name) }

// Identifier is a name as SQL writes it. Characters that can't be seen are escaped: a name may hold
// what commands a terminal.
func Identifier(name string) string {
	if !strings.ContainsFunc(name, hidden) {
		return parser.QuoteIdent(name)
	}
	return escaped(`U&"`, name, '"', `\%04x`)
}

// Literal is a text as SQL writes it, with the same care.
func Literal(text string) string {
	if !strings.ContainsFunc(text, hidden) && !strings.Contains(text, `\`) {
		return "'" + strings.ReplaceAll(text, "'", "''") + "'"
	}
	return escaped("E'", text, '\'', `\u%04x`)
}

// escaped writes a text between open and quote. Hidden characters are written as format says, and the
// quote and the backslash twice.
func escaped(open, text string, quote rune, format string) string {
	b := strings.Builder{}
	b.WriteString(open)
	for _, r := range text {
		switch {
		case hidden(r):
			fmt.Fprintf(&b, format, r)
			continue
		case r == quote, r == '\\':
			b.WriteRune(r)
		}
		b.WriteRune(r)
	}
	b.WriteRune(quote)
	return b.String()
}

func hidden(r rune) bool {
	return r < ' ' || r >= 0x7f && r < 0xa0 || r == 0x2028 || r == 0x2029 || r >= 0x202a && r <= 0x202e
}
