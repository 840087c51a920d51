// Package pginspect reads the sequences of a PostgreSQL database, their current positions and the columns that use
// them. It supports the system catalogs of PostgreSQL 12 and later, and of compatible servers.
//
// # IDs that do not count
//
// The commands that use this package advance a sequence past ordinary IDs, but only report these four cases:
//
//   - A placeholder is an ID just below a power of ten or two, such as 999999999, after a gap of more than 10,000
//     values. seqd sync fails if it is among the next 1,000 values. seqd return ends the sequence before it.
//   - Other IDs after such a gap may come from another database. seqd sync fails unless you raise --max-gap.
//     seqd return jumps past them if they are in the first half of the remaining values.
//   - IDs in a table whose owner has no privilege on the sequence are not trusted. seqd sync fails if they are among
//     the next 1,000 values.
//   - Some IDs cannot be traced to the sequence, because a unique column's default transforms its values, or the
//     default is on a view of a table that does not count. seqd sync then trusts the source's position.
//
// # Constraints
//
// The commands check the coming values of a numeric column against these constraints:
//
//   - CHECK constraints of the table or a domain that compare the column with an integer using <, <=, >, >= or BETWEEN,
//     alone or joined to other conditions by AND.
//   - Such constraints on partitions at any level, and the bounds of range partitions whose key begins with the column.
//     A value passes if any one partition could accept it, such as a default partition.
//
// They do not check other constraints, list partitions, generated columns, foreign tables or inheritance children.
package pginspect

import (
	"math"
	"slices"

	"seqd/cmd/seqd/tools/pgsql"
)

// Database holds the information read from one database.
type Database struct {
	Name      string
	Server    string // display name with host and port; never contains a password
	Version   string
	Standby   bool
	IsSeqd    bool
	Sequences []*Sequence
	Unread    []Unread
	// SearchNonUnique makes the searches for IDs include the columns that store a computed form of the values, such as
	// INV-42, and have no unique index.
	SearchNonUnique bool
}

// Unread describes an object that could not be read, and why.
type Unread struct {
	What string // quoted name of a sequence or column, or a description such as "indexes"
	Why  string
}

// String formats u as one human-readable line.
func (u Unread) String() string { return pgsql.Printable(u.What + ": " + u.Why) }

// Sequence holds the parameters and the current position of a sequence.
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
	Unlogged  bool // whether a crash or a failover resets the sequence
	Alterable bool // whether the current role has the privileges of the owner, which ALTER SEQUENCE requires
	// Values is "time" or "shuffled" if a sequence in seqd has that label option, and "" otherwise.
	Values string
	// Keys and Retain are seqd's label options of the same names, or "" if they are not set.
	Keys, Retain string

	Last   int64 // last_value: the last value returned or, if Called is false, the next one
	Called bool
	Read   bool // whether Last and Called were read successfully
	// Generated reports whether Last is known to come from nextval, because log_cnt is positive. It is false after
	// setval, ALTER SEQUENCE or a crash, and also after one call of nextval in 33.
	Generated bool

	Owner       pgsql.Text   // owning role, quoted for SQL
	InExtension bool         // whether the sequence belongs to an extension, which manages its definition
	Users       []pgsql.Text // roles other than the owner that were granted USAGE or UPDATE
	Columns     []*Column    // columns that use or own the sequence, except Copies
	Copies      []*Column    // columns that name the sequence but do not count; see rule.go
	// References are the columns that hold the sequence's values through a foreign key or a chain of foreign keys.
	// A foreign key in a partitioned table is listed once, for the root table.
	References []*Column
	Comment    string
	// Note is set only if seqd feed manages the sequence. In that case, Min and Max are the bounds of the assigned
	// block of values. The method Unfed returns the original bounds.
	Note *Note

	views      []viewColumn // see Unverified
	commentErr error        // why Comment could not be read
}

// Column is a table column that uses or owns a sequence, or that references such a column.
type Column struct {
	Table    *Table
	Name     string
	Number   int16
	Type     Type
	Identity bool
	// Whether it is GENERATED ALWAYS AS IDENTITY, so that an ordinary INSERT cannot supply its value.
	Always     bool
	Default    string   // default expression, if it uses the sequence
	Domain     string   // if Default belongs to the column's domain, the name of that domain, quoted for SQL
	ByName     bool     // whether the default names the sequence as text, which is looked up on every call
	Owner      bool     // whether the column owns the sequence (OWNED BY)
	Capacity   int      // maximum digits before the decimal point, or characters, of the type; 0 means unlimited
	Formula    *Formula // how the value is derived from the sequence value; nil if unknown
	Referenced *Column  // the column that this column's foreign key references; set only in Sequence.References
	Function   string   // if the default calls nextval through a function, the name of that function, quoted for SQL
	Untrusted  bool     // whether the table's owner has no privilege on the sequence; see rule.go
	Unusable   bool     // whether it is untrusted, and only a superuser can fill it
	Scratch    bool     // whether it is unusable, and the sequence also has a trusted column
	Retired    bool     // whether a wider column has replaced this one; see ReadRetired

	cast    *interval // sequence values that fit the casts in Default; nil if it has no narrowing cast
	domains []uint32  // the column's type, if it is a domain, and the domains on which that is based
	definer bool      // whether Function can use the sequence with the privileges of its own owner
}

// Table is an ordinary table or the root of a partition hierarchy.
type Table struct {
	OID       uint32
	Schema    string
	Name      string
	Owner     pgsql.Text // owning role, quoted for SQL
	Bytes     int64      // size including all partitions, but without indexes
	PerSecond float64    // average rows inserted per second; 0 if unknown
	Inserts   int64      // rows on which PerSecond is based
	Indexes   []Index
	Unlogged  bool

	relation *relation
}

// Index holds the properties of an index that determine whether it enforces uniqueness and whether it can find a
// column's maximum.
type Index struct {
	Columns   []int16
	Unique    bool
	Exclusion bool // whether the index enforces an exclusion constraint
	Partial   bool
	Ordered   bool // whether the index is a B-tree

	inExpressions []int16 // the columns that its expressions use, if the server shows them; 0 is the whole row
}

// Type is the data type of a sequence or column.
type Type int

// A sequence has type SmallInt, Integer or BigInt. A column can also have type Numeric, or Other for any other
// type.
const (
	Other Type = iota
	SmallInt
	Integer
	BigInt
	Numeric
)

// Bounds returns the minimum and maximum values of the type. For Numeric and Other it returns those of bigint.
func (t Type) Bounds() (lowest, highest int64) {
	switch t {
	case SmallInt:
		return math.MinInt16, math.MaxInt16
	case Integer:
		return math.MinInt32, math.MaxInt32
	}

	return math.MinInt64, math.MaxInt64
}

// String returns the SQL name of the type.
func (t Type) String() string { return string(t.SQL()) }

// SQL returns the name of the type. Except for Other, it is a keyword, which does not depend on search_path.
func (t Type) SQL() pgsql.Text {
	return [...]pgsql.Text{"other", "smallint", "integer", "bigint", "numeric"}[t]
}

// SQL returns the schema-qualified name, quoted for SQL.
func (s *Sequence) SQL() pgsql.Text { return pgsql.Name(s.Schema, s.Name) }

// Literal returns the qualified name as a string literal, suitable as the regclass argument of nextval or setval.
func (s *Sequence) Literal() pgsql.Text { return pgsql.Regclass(s.Schema, s.Name) }

// SQL returns the schema-qualified name, quoted for SQL.
func (t *Table) SQL() pgsql.Text { return pgsql.Name(t.Schema, t.Name) }

// SQL returns the name as schema.table.column, quoted for SQL.
func (c *Column) SQL() pgsql.Text { return c.Table.SQL() + "." + pgsql.Identifier(c.Name) }

// String returns the same name as SQL, for use in a message or as a key.
func (s *Sequence) String() string { return string(s.SQL()) }

// String returns the same name as SQL, for use in a message or as a key.
func (t *Table) String() string { return string(t.SQL()) }

// String returns the same name as SQL, for use in a message or as a key.
func (c *Column) String() string { return string(c.SQL()) }

// bounds returns the smallest and largest sequence values that fit in the column.
func (c *Column) bounds() (lowest, highest int64) {
	f := c.Formula
	if f == nil {
		return math.MinInt64, math.MaxInt64
	}

	lowest = math.MinInt64
	highest = math.MaxInt64
	digits := c.Capacity
	if f.Text {
		digits = f.MaxDigits
		if c.Capacity > 0 && f.Length >= 0 && (digits == 0 || c.Capacity-f.Length < digits) {
			digits = max(c.Capacity-f.Length, 1)
		}
	} else {
		lowest, highest = c.Type.Bounds()
	}

	if digits > 0 && digits < 19 {
		highest = int64(math.Pow10(digits)) - 1
		lowest = max(lowest, -highest)
	}

	lowest, highest = f.valueRange(lowest, highest)
	if c.cast != nil {
		return max(lowest, c.cast.lowest), min(highest, c.cast.highest)
	}

	return lowest, highest
}

// Fits reports whether the column's type and default can store the given sequence value.
func (c *Column) Fits(value int64) bool {
	lowest, highest := c.bounds()
	return lowest <= value && value <= highest
}

// Widened returns a copy of c as it would be with the type bigint, and without a cast in its default.
func (c *Column) Widened() *Column {
	wide := *c
	wide.Type = max(c.Type, BigInt)
	wide.cast = nil
	return &wide
}

// HasNarrowingCast reports whether the default casts the sequence's value to smallint or integer. Such a cast limits
// the values, whatever the type of the column is.
func (c *Column) HasNarrowingCast() bool { return c.cast != nil }

// UsesSequence reports whether inserts fill the column from the sequence, as an identity column or through its
// default.
func (c *Column) UsesSequence() bool { return c.Identity || c.Default != "" || c.Function != "" }

// HoldsValues reports whether the column is assumed to hold the sequence's values, in the form that its Formula
// describes. A column can own a sequence without using it in a default. Such a column is assumed to hold the values
// if it has a numeric type and no other default.
func (c *Column) HoldsValues() bool { return c.Formula != nil }

// WhyNotSearchable returns why a search can miss sequence values that the column holds, even if it reads all of the
// table's rows in this database. It returns "" if a search finds them all.
func (c *Column) WhyNotSearchable() string {
	switch {
	case !c.HoldsValues() && c.Function != "":
		return "seqd cannot derive the sequence's values from the results of the function " + c.Function
	case !c.HoldsValues():
		return "seqd cannot derive the sequence's values from the column's type and default"
	case c.Formula.Text && c.Formula.Length < 0:
		return "the column's default adds text that can change, such as the date"
	case slices.ContainsFunc(c.Table.relation.family(), func(r *relation) bool { return r.foreign }):
		return "a foreign table stores its rows on another server"
	}

	return ""
}

// Ascending reports whether the sequence counts up.
func (s *Sequence) Ascending() bool { return s.Increment > 0 }

// Later reports whether a comes after b in the sequence's direction.
func (s *Sequence) Later(a, b int64) bool { return a != b && a > b == s.Ascending() }

// Next returns the next value of the sequence, or false if it is exhausted.
func (s *Sequence) Next() (int64, bool) {
	switch {
	case !s.Called:
		return s.Last, true
	case (s.Ascending() && s.Last <= s.Max-s.Increment) || (!s.Ascending() && s.Last >= s.Min-s.Increment):
		return s.Last + s.Increment, true
	case !s.Cycle:
		return 0, false
	case s.Ascending():
		return s.Min, true
	}

	return s.Max, true
}

// Limit returns the last value that the sequence can supply to c: the tighter of the sequence's bound and the
// column's. If c is nil, it returns the sequence's bound.
func (s *Sequence) Limit(c *Column) int64 {
	lowest := int64(math.MinInt64)
	highest := int64(math.MaxInt64)
	if c != nil {
		lowest, highest = c.bounds()
	}
	if s.Ascending() {
		return min(s.Max, highest)
	}

	return max(s.Min, lowest)
}

// Left returns the number of values that remain, up to and including limit.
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

// Unique reports whether column is part of a unique index that is not partial.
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

// Key reports whether the column is the first column of a unique index. Only the first column counts. For example,
// with an index on (year, number), the same number can occur in every year.
func (t *Table) Key(column int16) bool {
	return slices.ContainsFunc(t.Indexes, func(i Index) bool {
		return i.Unique && !i.Partial && i.Columns[0] == column
	})
}
