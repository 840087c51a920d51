package engine

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// DDL can change what a call means: after a rename, the same nextval('orders') uses another sequence. If a restore from
// the archive loses that DDL, the old sequence later repeats those values. Until the DDL is archived, the calls that it
// can affect must therefore wait. An object's Version cannot identify those calls, because GRANT raises it too, and a
// dropped object has no Version.

// Aspect is the way in which DDL has changed a Subject. The numbers are stored.
type Aspect uint8

// These are the aspects, with the fields of a Subject that they use.
const (
	// Redefined (OID): the object is new, or has changed in more than its owner and privileges. New sequences are
	// omitted, because the epoch of a new sequence already records its creation. For ClassSetting, Database and OID
	// select the database and the role.
	Redefined Aspect = iota
	// Renamed (OID): a table or one of its columns has another name, by which pg_get_serial_sequence finds a sequence.
	Renamed
	// Vacated (Schema, Name): no object has that name any more, so a search path may lead to another. For ClassSchema,
	// only Schema is set.
	Vacated
	// Regranted (OID): other roles can use a schema, and search paths skip one that they cannot use. For ClassRole, the
	// role's memberships or attributes have changed, which can affect any schema.
	Regranted
)

// Subject is something on which the meaning of a call can depend. Database is 0 for a role or a database.
type Subject struct {
	Aspect       Aspect
	Database     OID
	Class        Class
	OID          OID
	Schema, Name string
}

func compareSubjects(a, b Subject) int {
	return cmp.Or(
		cmp.Compare(a.Database, b.Database),
		cmp.Compare(a.OID, b.OID),
		cmp.Compare(a.Class, b.Class),
		cmp.Compare(a.Aspect, b.Aspect),
		strings.Compare(a.Schema, b.Schema),
		strings.Compare(a.Name, b.Name),
	)
}

// Redefinition lists what one log entry has changed.
type Redefinition struct {
	Index    uint64
	Subjects []Subject // Sorted.
}

// Redefinitions lists the DDL that may not be archived yet. Its slices are never modified.
type Redefinitions struct {
	// Unlisted is an index up to which DDL is missing from List, because the cluster had an older format.
	Unlisted uint64
	List     []Redefinition // In log order.
}

// After returns the redefinitions that follow an index.
func (r Redefinitions) After(index uint64) Redefinitions {
	for len(r.List) > 0 && r.List[0].Index <= index {
		r.List = r.List[1:]
	}

	if len(r.List) == 0 {
		r.List = nil
	}

	return r
}

// Last returns the index of the last listed change of a subject, or 0.
func (r Redefinitions) Last(s Subject) uint64 {
	for _, x := range slices.Backward(r.List) {
		if _, found := slices.BinarySearchFunc(x.Subjects, s, compareSubjects); found {
			return x.Index
		}
	}
	return 0
}

// Defined returns a log index from which an object with the given version has had its definition, or 0 if the
// definition is archived. If the object's DDL may be missing from r.List, its version stands in for that index. The
// creation and the renaming of the database count too, because a new database's objects keep the versions that they had
// in the template.
func (r Redefinitions) Defined(db *Database, class Class, oid OID, version uint64) uint64 {
	unlisted := func(version uint64) uint64 {
		if version > r.Unlisted {
			return 0
		}
		return version
	}

	database := Subject{Class: ClassDatabase, OID: db.OID}
	object := Subject{Database: db.OID, Class: class, OID: oid}
	return max(unlisted(db.Version), unlisted(version), r.Last(database), r.Last(object))
}

// SubjectsOf returns the subjects that a command has changed, sorted and without duplicates, given the catalogs before
// and after the command. Only a Commit or a CreateDatabase has subjects.
func SubjectsOf(c Command, before, after *Catalog) (subjects []Subject) {
	if before == after {
		return nil
	}

	switch c := c.(type) {
	case *CreateDatabase:
		return []Subject{{Class: ClassDatabase, OID: c.Database.OID}}
	case *Commit:
		oldDB, _ := before.DatabaseByOID(c.Database)
		newDB, _ := after.DatabaseByOID(c.Database)
		for _, w := range c.Writes {
			k := KeyOf(w)
			if k.Bookkeeping() {
				continue
			}

			was := (&draft{before, oldDB}).get(k)
			is := (&draft{after, newDB}).get(k)
			subjects = appendSubjects(subjects, oldDB, k, was, is)
		}
	}

	slices.SortFunc(subjects, compareSubjects)
	return slices.Clip(slices.Compact(subjects))
}

// appendSubjects appends the subjects that the change of one object affects, if there are any. The argument was is nil
// for a new object, and "is" is nil for a dropped one. The database is the one before the change.
func appendSubjects(list []Subject, db *Database, k Key, was, is Object) []Subject {
	self := Subject{Database: db.OID, Class: k.Class, OID: k.OID}
	switch k.Class {
	case ClassMembership:
		return append(list, Subject{Aspect: Regranted, Class: ClassRole, OID: k.Second})
	case ClassSetting:
		if !slices.Equal(redirectingSettings(was), redirectingSettings(is)) {
			list = append(list, Subject{Database: k.OID, Class: ClassSetting, OID: k.Second})
		}
		return list
	case ClassRole, ClassDatabase:
		self.Database = 0
	case ClassSchema, ClassRelation, ClassFunction, ClassType:
	default:
		return list
	}

	newSequence := was == nil && isSequence(is)
	if is != nil && !newSequence && !reflect.DeepEqual(definitionOf(was), definitionOf(is)) {
		list = append(list, self)
	}
	if was == nil {
		return list
	}

	oldSchema, oldName := placeOf(was)
	newSchema, newName := placeOf(is)
	placeChanged := oldSchema != newSchema || oldName != newName
	if schema, ok := db.SchemaByOID(oldSchema); ok && placeChanged {
		list = append(list, Subject{
			Aspect:   Vacated,
			Database: db.OID,
			Class:    k.Class,
			Schema:   schema.Name,
			Name:     oldName,
		})
	}

	switch is := is.(type) {
	case *Table:
		if placeChanged || renamesColumn(was.(*Table), is) {
			list = append(list, Subject{Aspect: Renamed, Database: db.OID, Class: k.Class, OID: k.OID})
		}
	case *Schema:
		old := was.(*Schema)
		if is.Name != old.Name {
			list = append(list, Subject{Aspect: Vacated, Database: db.OID, Class: k.Class, Schema: old.Name})
		}
		if is.Owner != old.Owner || !slices.Equal(is.ACL, old.ACL) {
			list = append(list, Subject{Aspect: Regranted, Database: db.OID, Class: k.Class, OID: k.OID})
		}
	case *Role:
		old := was.(*Role)
		if is.Superuser != old.Superuser || is.Inherit != old.Inherit {
			list = append(list, Subject{Aspect: Regranted, Class: ClassRole, OID: k.OID})
		}
	}

	return list
}

// definitionOf returns an object, which may be nil, without the fields that cannot change what a call returns.
func definitionOf(o Object) any {
	switch o := o.(type) {
	case *Role:
		return o.Name
	case *DatabaseInfo:
		return o.Name
	case *Schema:
		return o.Name
	case *Sequence:
		x := *o
		x.Owner = 0
		x.ACL = nil
		x.Version = 0
		return x
	case *Type:
		x := *o
		x.Owner = 0
		x.ACL = nil
		x.Version = 0
		return x
	case *Function:
		x := *o
		x.ACL = nil
		x.Version = 0
		if !x.SecurityDefiner {
			x.Owner = 0
		}
		return x
	case *Table:
		x := *o
		x.Owner = 0
		x.ACL = nil
		x.Version = 0
		x.Columns = slices.Clone(x.Columns)
		for i := range x.Columns {
			x.Columns[i].ACL = nil
		}
		return x
	}

	return nil
}

// placeOf returns the schema and the name of an object that a call can name through the search path.
func placeOf(o Object) (schema OID, name string) {
	switch o := o.(type) {
	case *Sequence:
		return o.Where()
	case *Table:
		return o.Where()
	case *Function:
		return o.Schema, o.Name
	}

	return InvalidOID, ""
}

// renamesColumn reports whether a column that exists in both versions of a table has a new name.
func renamesColumn(was, is *Table) bool {
	for i := range min(len(was.Columns), len(is.Columns)) {
		if !is.Columns[i].Dropped && was.Columns[i].Name != is.Columns[i].Name {
			return true
		}
	}
	return false
}

// redirectingSettings returns the parameters of a Setting, which may be nil, by which a session can find a sequence.
// They include an application's own parameters.
func redirectingSettings(o Object) (list []Parameter) {
	if s, ok := o.(*Setting); ok {
		for _, p := range s.Config {
			custom := strings.Contains(p.Name, ".") && !strings.HasPrefix(p.Name, "seqd.")
			if p.Name == "search_path" || p.Name == "role" || custom {
				list = append(list, p)
			}
		}
	}

	return list
}
