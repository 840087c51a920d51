package engine

import (
	"slices"
	"strconv"

	"seqd/protocol/sqlstate"
)

// Temp holds the temporary objects of one session: the schema pg_temp_N and its contents. They are never written to
// the Raft log. The method Over returns a catalog that includes them. A Tx changes them, and Tx.KeepTemp saves the
// changes after the transaction commits. A nil *Temp has no objects.
//
// Temporary objects use a separate OID range. A session can therefore allocate these OIDs without contacting the
// leader, and they cannot collide with the OIDs of permanent objects.
type Temp struct {
	database   OID
	name       string
	schema     OID // 0 until the schema is created
	objects    map[Key]Object
	attached   map[parent][]Key // keys of the comments and labels of each object
	positions  map[OID]*PrivatePosition
	rows       map[OID]*Rows // rows of each temporary table
	next       OID
	deleteRows []OID // tables with ON COMMIT DELETE ROWS

	rowBytes, objectBytes int64 // see the method Bytes
	retired               int64 // see the method Retired

	base, view *Catalog // cache for the method Over: its last argument and its last result
}

// NewTemp returns a Temp without any objects. The second argument is the N in pg_temp_N and must be unique among
// concurrent sessions.
func NewTemp(database OID, number int) *Temp {
	return &Temp{
		database:  database,
		name:      "pg_temp_" + strconv.Itoa(number),
		objects:   map[Key]Object{},
		attached:  map[parent][]Key{},
		positions: map[OID]*PrivatePosition{},
		next:      FirstTemporaryOID,
	}
}

// Empty reports whether there are no temporary objects other than the schema.
func (t *Temp) Empty() bool { return t == nil || t.schema == 0 || len(t.objects) == 1 }

// AllocateOID returns an OID for a temporary object.
func (t *Temp) AllocateOID() OID {
	oid := t.next
	t.next++
	return oid
}

// Schema returns the OID of the temporary schema, or 0 if it has not been created.
func (t *Temp) Schema() OID {
	if t == nil {
		return InvalidOID
	}
	return t.schema
}

// Name returns the name of the temporary schema.
func (t *Temp) Name() string { return t.name }

// Make creates the temporary schema if necessary, makes it visible to tx, and returns its OID. The schema remains
// even if tx is rolled back.
func (t *Temp) Make(tx *Tx) OID {
	tx.temp = t
	if t.schema == 0 {
		t.schema = t.AllocateOID()
		t.keep(&Schema{OID: t.schema, Name: t.name, Owner: BootstrapSuperuser, Version: firstVersion})
	}

	if _, seen := tx.Database().SchemaByOID(t.schema); !seen {
		base := tx.base
		tx.base = nil
		tx.Refresh(base)
	}

	return t.schema
}

// Position returns the position of a temporary sequence. The caller may modify it in place.
func (t *Temp) Position(oid OID) (*PrivatePosition, bool) {
	if t == nil {
		return nil, false
	}
	p, ok := t.positions[oid]
	return p, ok
}

// Over returns the catalog c with the temporary objects added, or c itself if there are none. Repeated calls with
// the same c return the same pointer until a temporary object changes. That keeps cached query plans valid, because
// they depend on the catalog pointer.
func (t *Temp) Over(c *Catalog) *Catalog {
	if t == nil || t.schema == 0 {
		return c
	}
	if t.base == c {
		return t.view
	}

	v := open(c, t.database)
	if v == nil {
		return c // the database was dropped
	}

	if !t.rebase(v) {
		for _, o := range t.objects {
			v.put(o)
		}
	}

	t.base = c
	t.view = v.c
	return t.view
}

// fewTemporary is the number of temporary objects up to which adding them to a catalog is cheaper than comparing two
// catalogs.
const fewTemporary = 16

// rebase replaces the database of v with the cached one, which has the temporary objects, and repeats the changes
// that have been made to permanent objects since. It does nothing and returns false if that is more work than adding
// the temporary objects.
func (t *Temp) rebase(v *draft) bool {
	if t.view == nil || len(t.objects) <= fewTemporary {
		return false
	}

	old, _ := t.base.DatabaseByOID(t.database)
	var gone, added []Object
	old.diff(v.d, func(o Object) { gone = append(gone, o) }, func(o Object) { added = append(added, o) })

	if len(gone)+len(added) > len(t.objects) {
		return false
	}

	cached, _ := t.view.DatabaseByOID(t.database)
	info := v.d.DatabaseInfo
	*v.d = *cached.fork()
	v.d.DatabaseInfo = info

	for _, o := range gone {
		v.remove(o)
	}

	for _, o := range added {
		v.put(o)
	}

	return true
}

// IsTemporary reports whether oid belongs to a temporary object.
func IsTemporary(oid OID) bool { return oid >= FirstTemporaryOID }

// temporary reports whether k is the key of a temporary object or of a comment on one.
func (k Key) temporary() bool { return IsTemporary(k.OID) }

// KeepTemp saves the transaction's changes to temporary objects in the session's Temp. Call it after the
// transaction has committed.
func (t *Tx) KeepTemp() {
	if t.temp == nil {
		return
	}

	writes := t.pending()

	// Release all old names before any new name is claimed, because the transaction may have swapped two names.
	for _, w := range writes {
		switch k, o, _ := splitWrite(w); {
		case !k.temporary():
		case o == nil:
			t.temp.drop(k)
		case inSchema(o) && t.temp.objects[k] != nil:
			t.temp.replace(k, nil)
		}
	}

	for _, w := range writes {
		if k, o, _ := splitWrite(w); k.temporary() && o != nil {
			t.temp.keep(o)
			if p, ok := t.private[k.OID]; ok && isSequence(o) {
				t.temp.positions[k.OID] = p
			}
		}
	}

	t.temp.keepRows(t.rows)
	t.temp.retired += t.usage.Written - t.usage.Growth

	t.temp.deleteRows = slices.DeleteFunc(append(t.temp.deleteRows, t.deleteRows...), func(table OID) bool {
		_, exists := t.temp.objects[RelationKey(table)]
		return !exists
	})
}

// DeleteRowsOnCommit records that the transaction has created a temporary table with ON COMMIT DELETE ROWS.
func (t *Tx) DeleteRowsOnCommit(table OID) { t.deleteRows = append(t.deleteRows, table) }

// EmptyTemporaryTables deletes the rows of the session's ON COMMIT DELETE ROWS tables. Call it before the transaction
// commits. It fails if a table that keeps its rows references one of those tables.
func (t *Tx) EmptyTemporaryTables() error {
	if t.temp == nil {
		return nil
	}

	tables := slices.Concat(t.temp.deleteRows, t.deleteRows)
	for _, oid := range tables {
		table, ok := t.Database().TableByOID(oid)
		if !ok {
			continue
		}

		var err error
		t.Database().Referencing(oid, func(other *Table) bool {
			if !slices.Contains(tables, other.OID) {
				err = sqlstate.New(sqlstate.FeatureNotSupported, "unsupported ON COMMIT and foreign key combination").
					WithDetail("Table \"%s\" references \"%s\", but they do not have the same ON COMMIT setting.",
						other.Name, table.Name)
			}
			return err == nil
		})

		if err != nil {
			return err
		}
		if r := t.rows[oid]; r != nil && r.now.Len() > 0 {
			t.Truncate(oid)
		}
	}

	return nil
}

// keep adds or replaces an object.
func (t *Temp) keep(o Object) {
	k := o.Key()
	if p := parentsOf(k)[0]; p != (parent{}) && t.objects[k] == nil {
		t.attached[p] = append(t.attached[p], k)
	}
	t.replace(k, o)
}

// replace stores the object with key k, or removes it if o is nil. It also updates the cached catalog, so that the
// method Over does not have to add all objects again.
func (t *Temp) replace(k Key, o Object) {
	old := t.objects[k]
	if old != nil {
		t.objectBytes -= Footprint(old)
		delete(t.objects, k)
	}
	if o != nil {
		t.objectBytes += Footprint(o)
		t.objects[k] = o
	}
	if t.view == nil {
		return
	}

	v := open(t.view, t.database)
	if old != nil {
		v.remove(old)
	}
	if o != nil {
		v.put(o)
	}

	t.view = v.c
}

// drop removes an object and the objects attached to it, such as comments.
func (t *Temp) drop(gone Key) {
	if gone.Class == ClassRelation {
		delete(t.positions, gone.OID)
		t.rowBytes -= t.rows[gone.OID].size()
		t.retired += t.rows[gone.OID].size()
		delete(t.rows, gone.OID)
	}

	if p := parentsOf(gone)[0]; t.attached[p] != nil {
		t.attached[p] = slices.DeleteFunc(t.attached[p], func(k Key) bool { return k == gone })
	}

	self := parent{gone.Class, gone.OID}
	for _, k := range t.attached[self] {
		t.replace(k, nil)
	}

	delete(t.attached, self)
	t.replace(gone, nil)
}

// Clear drops all temporary objects except the schema, for DISCARD TEMP. It must not be called while a transaction
// has uncommitted changes to temporary objects.
func (t *Temp) Clear() {
	if t.Empty() {
		return
	}

	t.base = nil
	t.view = nil
	for k := range t.objects {
		if k.Class != ClassSchema {
			t.drop(k)
		}
	}
}
