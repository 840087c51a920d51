package engine

import (
	"slices"
	"strconv"
	"strings"

	"seqd/engine/acl"
)

// RelationKind is pg_class.relkind.
type RelationKind byte

// Kinds of relations.
const (
	KindSequence RelationKind = 'S'
	KindTable    RelationKind = 'r'
	KindIndex    RelationKind = 'i'
	KindView     RelationKind = 'v'
)

// Relation is an object in a schema's relation namespace (pg_class): a *Sequence, *Table or *Index.
type Relation interface {
	Object
	Kind() RelationKind
	// Where returns the relation's schema and name.
	Where() (schema OID, name string)
}

// Table is the definition of a table or view. It is never modified once readers can see it.
type Table struct {
	OID         OID
	Schema      OID
	Name        string
	Owner       OID
	Persistence Persistence
	// Columns is ordered by column number, starting at 1. A dropped column keeps its slot, so that the other
	// columns keep their numbers.
	Columns     []Column
	Constraints []Constraint // in creation order
	ACL         acl.ACL
	Version     uint64
	View        *View // nil for an ordinary table
	// DisabledTriggers lists the constraints whose triggers on this table were disabled by ALTER TABLE … DISABLE
	// TRIGGER ALL. Changes to the table's rows neither check these constraints nor run their actions. The list can
	// include constraints that have been dropped since. It is never modified in place.
	DisabledTriggers []OID
	Triggers         []Trigger // user-defined triggers
}

// Column is a row of pg_attribute.
type Column struct {
	Name      string
	Type      OID
	Typmod    int32 // -1 if there is no type modifier
	Dims      int32 // number of declared array dimensions
	NotNull   bool
	Dropped   bool
	Identity  byte     // 'a' for ALWAYS, 'd' for BY DEFAULT, 0 if not an identity column
	Default   *Default // nil if the column has no default
	Collation OID      // 0 if the type is not collatable
	ACL       acl.ACL
	// Domain is the column's declared type if that is a domain or an array of a domain, and 0 otherwise. Type is
	// then the underlying base type, in which values are stored.
	Domain OID
	// Generated is set for a GENERATED ALWAYS AS (…) STORED column. Default then holds the generation expression.
	Generated bool
	From      []int16 // numbers of the columns that the generation expression reads
	// Virtual is set, in addition to Generated, for a column that was declared GENERATED ALWAYS AS (…) VIRTUAL.
	Virtual bool
	// NotNullName is the name that the user gave to the column's NOT NULL constraint, or "" if it has none.
	// For NOT NULL … NOT VALID, it names the check constraint that represents the NOT NULL constraint.
	NotNullName string
}

// MayFill reports whether adding the column to a table may give the existing rows a value other than NULL.
func (c *Column) MayFill() bool { return c.Default != nil || c.NotNull || c.Domain != 0 }

// Default is a row of pg_attrdef, the default expression of a column. It refers to sequences by OID, so it stays
// correct when a sequence is renamed. The expression text is Pieces[0], then Sequences[0] as a regclass literal,
// then Pieces[1], and so on.
//
// Invariant: len(Pieces) == len(Sequences)+1.
type Default struct {
	OID       OID
	Pieces    []string
	Sequences []OID
}

// Text returns the expression as SQL. It calls name() to format each sequence reference, such as the 's'::regclass
// in nextval('s'::regclass).
func (d *Default) Text(name func(OID) string) string {
	parts := []string{d.Pieces[0]}
	for i, oid := range d.Sequences {
		parts = append(parts, name(oid), d.Pieces[i+1])
	}
	return strings.Join(parts, "")
}

// ConstraintKind is pg_constraint.contype.
type ConstraintKind byte

// Kinds of constraints.
const (
	ConstraintPrimary ConstraintKind = 'p'
	ConstraintUnique  ConstraintKind = 'u'
	ConstraintForeign ConstraintKind = 'f'
	ConstraintCheck   ConstraintKind = 'c'
)

// Constraint is a row of pg_constraint.
type Constraint struct {
	OID     OID
	Name    string
	Kind    ConstraintKind
	Columns []int16
	// Index is the index that implements a primary key or unique constraint. For a foreign key, it is the unique
	// index on the referenced table.
	Index OID
	// References is the table that a foreign key references. This field and the next four are used only for foreign
	// keys.
	References        OID
	ReferencedColumns []int16
	OnUpdate          byte // a, r, c, n or d, as in pg_constraint.confupdtype
	OnDelete          byte
	Match             byte // f, p or s, as in pg_constraint.confmatchtype
	// DeleteColumns is the column list of ON DELETE SET NULL or SET DEFAULT, or nil if the action sets all columns.
	DeleteColumns []int16
	// Check is the expression of a check constraint.
	Check      string
	NoInherit  bool
	Deferrable bool
	Deferred   bool
	NotValid   bool
	// NotEnforced is set for a check constraint or foreign key that was declared NOT ENFORCED. NotValid is then set
	// too.
	NotEnforced bool
}

// Index is the definition of an index. The index entries are not part of the replicated state.
type Index struct {
	OID              OID
	Schema           OID
	Name             string
	Table            OID
	Unique           bool
	Primary          bool
	NullsNotDistinct bool
	Method           string // access method, such as btree
	Columns          []IndexColumn
	Include          []int16
	Predicate        string // WHERE clause of a partial index
	Version          uint64
}

// IndexColumn is one key of an index, either a table column or an expression.
type IndexColumn struct {
	Number     int16 // column number in the table, or 0 if the key is Expression
	Expression string
	Collation  string // as written, or "" for the column's collation
	OpClass    string // name and options as SQL text, or "" for the type's default operator class
	Desc       bool
	NullsFirst bool
}

// Column returns the column with the given name and its number, or nil if there is none. It ignores dropped
// columns.
func (t *Table) Column(name string) (*Column, int16) {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Name == name && !c.Dropped {
			return c, int16(i + 1)
		}
	}
	return nil, 0
}

// ColumnAt returns the column with the given number, or nil if it does not exist or was dropped.
func (t *Table) ColumnAt(number int16) *Column {
	if number < 1 || int(number) > len(t.Columns) || t.Columns[number-1].Dropped {
		return nil
	}
	return &t.Columns[number-1]
}

// Constraint returns the constraint with the given name, or nil if there is none.
func (t *Table) Constraint(name string) *Constraint {
	i := slices.IndexFunc(t.Constraints, func(c Constraint) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	return &t.Constraints[i]
}

// Clone returns a copy whose Columns, Constraints and Triggers slices can be modified. Data that their elements point
// to is still shared with the original.
func (t *Table) Clone() *Table {
	next := *t
	next.Columns = slices.Clone(t.Columns)
	next.Constraints = slices.Clone(t.Constraints)
	next.Triggers = slices.Clone(t.Triggers)
	return &next
}

// Key implements Object.
func (t *Table) Key() Key { return RelationKey(t.OID) }

// Key implements Object.
func (i *Index) Key() Key { return RelationKey(i.OID) }

// RelationKey returns the key of a sequence, table or index.
func RelationKey(oid OID) Key { return Key{Class: ClassRelation, OID: oid} }

// Kind implements Relation.
func (t *Table) Kind() RelationKind {
	if t.View != nil {
		return KindView
	}
	return KindTable
}

// Kind implements Relation.
func (*Index) Kind() RelationKind { return KindIndex }

// Where implements Relation.
func (t *Table) Where() (OID, string) { return t.Schema, t.Name }

// Where implements Relation.
func (i *Index) Where() (OID, string) { return i.Schema, i.Name }

func (t *Table) version() uint64 { return t.Version }
func (i *Index) version() uint64 { return i.Version }

func (t *Table) at(version uint64) Object {
	next := *t
	next.Version = version
	return &next
}

func (i *Index) at(version uint64) Object {
	next := *i
	next.Version = version
	return &next
}

func (t *Table) size() int {
	n := len(t.Name) + aclSize(t.ACL) + t.View.size() + 4*len(t.DisabledTriggers)
	for i := range t.Columns {
		c := &t.Columns[i]
		n += 64 + len(c.Name) + len(c.NotNullName) + aclSize(c.ACL)
		if c.Default != nil {
			for _, p := range c.Default.Pieces {
				n += 8 + len(p)
			}
		}
	}

	for i := range t.Constraints {
		c := &t.Constraints[i]
		n += 64 + len(c.Name) + len(c.Check) + 4*len(c.Columns) + 4*len(c.ReferencedColumns)
	}

	for i := range t.Triggers {
		n += t.Triggers[i].size()
	}

	return n
}

func (i *Index) size() int {
	n := len(i.Name) + len(i.Method) + len(i.Predicate) + 4*len(i.Include)
	for _, c := range i.Columns {
		n += 8 + len(c.Expression) + len(c.Collation) + len(c.OpClass)
	}
	return n
}

// ConstraintByOID returns the table's constraint with the given OID, or nil if there is none.
func (t *Table) ConstraintByOID(oid OID) *Constraint {
	i := slices.IndexFunc(t.Constraints, func(c Constraint) bool { return c.OID == oid })
	if i < 0 {
		return nil
	}
	return &t.Constraints[i]
}

// lastOID returns the highest OID used by the table, its constraints, triggers, defaults or view rule.
func (t *Table) lastOID() OID {
	last := t.OID
	if t.View != nil {
		last = max(last, t.View.Rule)
	}

	for i := range t.Constraints {
		last = max(last, t.Constraints[i].OID)
	}

	for i := range t.Triggers {
		last = max(last, t.Triggers[i].OID)
	}

	for i := range t.Columns {
		if d := t.Columns[i].Default; d != nil {
			last = max(last, d.OID)
		}
	}

	return last
}

// usesIndex reports whether a constraint of the table depends on the given index.
func (t *Table) usesIndex(oid OID) bool {
	return slices.ContainsFunc(t.Constraints, func(c Constraint) bool { return c.Index == oid })
}

// DroppedColumn returns the placeholder that DROP COLUMN leaves in the column's slot.
func DroppedColumn(number int) Column {
	return Column{Name: "........pg.dropped." + strconv.Itoa(number) + "........", Typmod: -1, Dropped: true}
}
