package engine

import (
	"encoding/binary"

	"seqd/engine/acl"
	"seqd/engine/locale"
)

// DatabaseInfo is a row of pg_database. The encoding is not stored, because it is always UTF8.
type DatabaseInfo struct {
	OID              OID
	Name             string
	Owner            OID
	ACL              acl.ACL
	AllowConnections bool
	ConnectionLimit  int32 // -1 means no limit
	IsTemplate       bool
	Version          uint64
	// Collate and Ctype are LC_COLLATE and LC_CTYPE, or "" for the C locale. They never change. Collate is only
	// displayed, because strings are always sorted by code point.
	Collate, Ctype string
}

// CollateName returns the LC_COLLATE to show. The stored name can be one whose order the database does not have, and
// which CREATE DATABASE would reject in its dump.
func (d *DatabaseInfo) CollateName() string {
	if d.Collate == "" || !locale.HasOrder(d.Collate) {
		return "C"
	}
	return d.Collate
}

// UnicodeCase reports whether case conversion and character classes cover all of Unicode instead of only ASCII.
func (d *DatabaseInfo) UnicodeCase() bool { return d.Ctype != "" }

// Schema is a row of pg_namespace.
type Schema struct {
	OID     OID
	Name    string
	Owner   OID
	ACL     acl.ACL
	Version uint64
}

// Database holds a database and all its objects. It is never modified once readers can see it.
type Database struct {
	DatabaseInfo

	// These maps hold the database's objects, keyed by OID. Each is a copy-on-write radix tree, so a database that
	// was created from a template shares tree nodes with that template (see Part).
	schemas     dense[*Schema]
	defaultACLs dense[*DefaultACL]
	tables      dense[*Table]
	indexes     dense[*Index]
	notes       notes
	sequences   dense[*Sequence]
	types       dense[*Type]
	functions   dense[*Function]

	// The remaining fields are lookup indexes. They are not stored in snapshots, and Restore rebuilds them from the
	// objects.
	schemaNames   table[string, OID]
	relationNames names
	typeNames     table[string, OID] // keyed by relationName(schema, name)
	defaultKeys   table[string, OID] // OIDs of default ACLs, keyed by role, schema and kind

	// The following sets of OID pairs make it possible to find dependent objects without a full scan.
	owned      pairs // (table, sequence owned by one of its columns)
	defaults   pairs // (sequence, table that uses it in a default or check constraint)
	indexed    pairs // (table, index on the table)
	references pairs // (table, table with a foreign key that references it)
	viewed     pairs // (object, view that depends on it)
	named      pairs // (part, type or hash of a name, object whose definition contains it)

	// mentions counts how often the database's objects refer to each role as an owner or in an ACL. DROP ROLE uses
	// the counts. Built-in roles cannot be dropped, so they are not counted.
	mentions table[OID, int]

	depends dependIndex
	offline dense[struct{}] // OIDs of the sequences that have the label option "offline"
}

// pairs is a sorted set of pairs of OIDs.
type pairs struct{ table[uint64, struct{}] }

func pair(a, b OID) uint64       { return uint64(a)<<32 | uint64(b) }
func (p *pairs) add(a, b OID)    { tablePut(&p.table, pair(a, b), struct{}{}) }
func (p *pairs) remove(a, b OID) { tableDelete(&p.table, pair(a, b)) }
func (p *pairs) fork() pairs     { return pairs{tableFork(p.table)} }

// eachSecond finds all pairs in the set that start with the given OID. It yields the second OID of each, in ascending
// order.
func (p *pairs) eachSecond(a OID, yield func(OID) bool) {
	tableFrom(p.table, pair(a, 0), func(k uint64, _ struct{}) bool { return OID(k>>32) == a && yield(OID(k)) })
}

// hasFirst reports whether the set contains a pair that starts with the given OID.
func (p *pairs) hasFirst(a OID) (found bool) {
	p.eachSecond(a, func(OID) bool {
		found = true
		return false
	})
	return found
}

func (d *Database) fork() *Database {
	return &Database{
		DatabaseInfo:  d.DatabaseInfo,
		schemas:       denseFork(d.schemas),
		defaultACLs:   denseFork(d.defaultACLs),
		tables:        denseFork(d.tables),
		indexes:       denseFork(d.indexes),
		notes:         d.notes.fork(),
		sequences:     denseFork(d.sequences),
		types:         denseFork(d.types),
		functions:     denseFork(d.functions),
		schemaNames:   tableFork(d.schemaNames),
		relationNames: d.relationNames.fork(),
		typeNames:     tableFork(d.typeNames),
		defaultKeys:   tableFork(d.defaultKeys),
		owned:         d.owned.fork(),
		defaults:      d.defaults.fork(),
		indexed:       d.indexed.fork(),
		references:    d.references.fork(),
		viewed:        d.viewed.fork(),
		named:         d.named.fork(),
		mentions:      tableFork(d.mentions),
		depends:       d.depends.fork(),
		offline:       denseFork(d.offline),
	}
}

// Schema returns the schema with the given name.
func (d *Database) Schema(name string) (*Schema, bool) {
	oid, ok := tableGet(d.schemaNames, name)
	if !ok {
		return nil, false
	}
	return denseGet(d.schemas, oid)
}

// SchemaByOID returns the schema with the given OID.
func (d *Database) SchemaByOID(oid OID) (*Schema, bool) { return denseGet(d.schemas, oid) }

// Schemas yields all schemas in OID order.
func (d *Database) Schemas(yield func(*Schema) bool) {
	denseAll(d.schemas, func(_ OID, s *Schema) bool { return yield(s) })
}

// Relation returns the sequence, table, view or index with the given schema and name.
func (d *Database) Relation(schema OID, name string) (Relation, bool) {
	return d.relationNames.get(d.RelationByOID, schema, name)
}

// RelationByOID returns the sequence, table, view or index with the given OID.
func (d *Database) RelationByOID(oid OID) (Relation, bool) {
	if s, ok := denseGet(d.sequences, oid); ok {
		return s, true
	}
	if t, ok := denseGet(d.tables, oid); ok {
		return t, true
	}
	if i, ok := denseGet(d.indexes, oid); ok {
		return i, true
	}

	return nil, false
}

// RelationsIn yields the relations in a schema, sorted bytewise by name.
func (d *Database) RelationsIn(schema OID, yield func(Relation) bool) {
	d.relationNames.eachInSchema(d.RelationByOID, schema, yield)
}

// Sequence returns the sequence with the given schema and name.
func (d *Database) Sequence(schema OID, name string) (*Sequence, bool) {
	r, _ := d.Relation(schema, name)
	s, ok := r.(*Sequence)
	return s, ok
}

// SequenceByOID returns the sequence with the given OID.
func (d *Database) SequenceByOID(oid OID) (*Sequence, bool) { return denseGet(d.sequences, oid) }

// Sequences yields all sequences in OID order.
func (d *Database) Sequences(yield func(*Sequence) bool) {
	denseAll(d.sequences, func(_ OID, s *Sequence) bool { return yield(s) })
}

// SequenceCount returns the number of sequences in the database.
func (d *Database) SequenceCount() int { return denseLen(d.sequences) }

// TableByOID returns the table or view with the given OID.
func (d *Database) TableByOID(oid OID) (*Table, bool) { return denseGet(d.tables, oid) }

// Tables yields all tables and views in OID order.
func (d *Database) Tables(yield func(*Table) bool) {
	denseAll(d.tables, func(_ OID, t *Table) bool { return yield(t) })
}

// IndexByOID returns the index with the given OID.
func (d *Database) IndexByOID(oid OID) (*Index, bool) { return denseGet(d.indexes, oid) }

// Indexes yields all indexes in OID order.
func (d *Database) Indexes(yield func(*Index) bool) {
	denseAll(d.indexes, func(_ OID, i *Index) bool { return yield(i) })
}

// OwnedSequences yields the sequences owned by the columns of a table, in OID order.
func (d *Database) OwnedSequences(table OID, yield func(*Sequence) bool) {
	d.owned.eachSecond(table, func(oid OID) bool {
		s, _ := denseGet(d.sequences, oid)
		return yield(s)
	})
}

// IndexesOf yields the indexes of a table in OID order.
func (d *Database) IndexesOf(table OID, yield func(*Index) bool) {
	d.indexed.eachSecond(table, func(oid OID) bool {
		i, _ := denseGet(d.indexes, oid)
		return yield(i)
	})
}

// DefaultUsers yields the tables that name a relation in a check constraint or a trigger condition, or in a column
// default if it is a sequence. TablesUsing finds the other uses.
func (d *Database) DefaultUsers(relation OID, yield func(*Table) bool) {
	d.defaults.eachSecond(relation, func(oid OID) bool {
		t, _ := denseGet(d.tables, oid)
		return yield(t)
	})
}

// Referencing yields the tables that have a foreign key to the given table. A table with a foreign key to itself is
// included.
func (d *Database) Referencing(table OID, yield func(*Table) bool) {
	d.references.eachSecond(table, func(oid OID) bool {
		t, _ := denseGet(d.tables, oid)
		return yield(t)
	})
}

// DefaultACL returns the default privileges of a role for one kind of object.
func (d *Database) DefaultACL(role, schema OID, kind byte) (*DefaultACL, bool) {
	return d.defaultACL(Key{OID: role, Second: schema, Sub: int32(kind)})
}

func (d *Database) defaultACL(k Key) (*DefaultACL, bool) {
	oid, ok := tableGet(d.defaultKeys, defaultKey(k))
	if !ok {
		return nil, false
	}
	return denseGet(d.defaultACLs, oid)
}

// DefaultACLs yields all default privileges, ordered by role, schema and kind.
func (d *Database) DefaultACLs(yield func(*DefaultACL) bool) {
	tableAll(d.defaultKeys, func(_ string, oid OID) bool {
		a, _ := denseGet(d.defaultACLs, oid)
		return yield(a)
	})
}

// Comment returns the comment on an object in the database or, if column > 0, on that column.
func (d *Database) Comment(class Class, oid OID, column int32) (string, bool) {
	return d.notes.comment(class, oid, column)
}

// Comments yields all user-defined comments, ordered by class, OID and column.
func (d *Database) Comments(yield func(*Comment) bool) { d.notes.comments(yield) }

// SecurityLabels yields all security labels, ordered by class, OID, column and provider.
func (d *Database) SecurityLabels(yield func(*SecurityLabel) bool) { d.notes.labels(yield) }

// Mentions returns how often the database's objects refer to role as an owner or in an ACL. It returns 0 for
// built-in roles, which cannot be dropped.
func (d *Database) Mentions(role OID) int {
	n, _ := tableGet(d.mentions, role)
	return n
}

// Key implements Object.
func (d *DatabaseInfo) Key() Key { return Key{Class: ClassDatabase, OID: d.OID} }

// Key implements Object.
func (s *Schema) Key() Key { return Key{Class: ClassSchema, OID: s.OID} }

func (d *DatabaseInfo) version() uint64 { return d.Version }
func (s *Schema) version() uint64       { return s.Version }
func (d *DatabaseInfo) size() int       { return len(d.Name) + aclSize(d.ACL) }
func (s *Schema) size() int             { return len(s.Name) + aclSize(s.ACL) }

func (d *DatabaseInfo) at(version uint64) Object {
	next := *d
	next.Version = version
	return &next
}

func (s *Schema) at(version uint64) Object {
	next := *s
	next.Version = version
	return &next
}

// defaultKey returns a key for defaultKeys that sorts by role, schema and kind.
func defaultKey(k Key) string {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 9), uint32(k.OID))
	b = binary.BigEndian.AppendUint32(b, uint32(k.Second))
	return string(append(b, byte(k.Sub)))
}
