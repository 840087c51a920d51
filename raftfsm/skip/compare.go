package skip

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/phrase"
)

// Compare describes the definitions, privileges and rows that some replicas have and others lack. A merge keeps those
// of the first replica. Positions and keys are left out, because Merge combines them.
func Compare(replicas []Replica) string {
	c := comparison{replicas: replicas, lines: map[string][]string{}}
	c.compareObjects(engine.InvalidOID)

	var databases []engine.OID
	for _, r := range replicas {
		for db := range r.Store.Catalog().Databases {
			databases = append(databases, db.OID)
		}
	}

	slices.Sort(databases)
	for _, oid := range slices.Compact(databases) {
		c.compareObjects(oid)
		c.compareRows(oid)
	}

	return c.String()
}

// comparison collects the differences by the group of replicas that has them.
type comparison struct {
	replicas []Replica
	groups   []string            // The headings, in the order of their first use.
	lines    map[string][]string // By heading.
}

// group returns the heading for something that replica i has, and that replica j has if has(j). It returns "" if all
// replicas have it, or if an earlier one does, so that each difference is listed once.
func (c *comparison) group(i int, has func(j int) bool) string {
	var names []string
	for j, r := range c.replicas {
		switch {
		case j != i && !has(j):
		case j < i:
			return ""
		default:
			names = append(names, r.Name)
		}
	}

	switch {
	case len(names) == len(c.replicas):
		return ""
	case i == 0:
		return "Only in " + strings.Join(names, " and ") + " (kept)"
	}

	return "Only in " + strings.Join(names, " and ") + " (NOT KEPT)"
}

func (c *comparison) add(group, line string) {
	if c.lines[group] == nil {
		c.groups = append(c.groups, group)
	}
	c.lines[group] = append(c.lines[group], line)
}

// compareObjects compares the objects of a database, or the shared ones for engine.InvalidOID.
func (c *comparison) compareObjects(database engine.OID) {
	lists := make([][]engine.Object, len(c.replicas))
	byKey := make([]map[engine.Key]engine.Object, len(c.replicas))
	for i, r := range c.replicas {
		lists[i] = objectsOf(r.Store.Catalog(), database)
		byKey[i] = map[engine.Key]engine.Object{}
		for _, o := range lists[i] {
			byKey[i][o.Key()] = o
		}
	}

	for i, r := range c.replicas {
		catalog := r.Store.Catalog()
		db, _ := catalog.DatabaseByOID(database)
		for _, o := range lists[i] {
			own := split(o)
			theirs := func(j int) parts { return split(byKey[j][o.Key()]) }

			group := c.group(i, func(j int) bool { return reflect.DeepEqual(own.definition, theirs(j).definition) })
			if group != "" {
				c.add(group, describe(catalog, db, o)+own.changed())
			}

			// Privileges are no difference of their own if the other replicas lack the object.
			contradicted := slices.ContainsFunc(byKey, func(objects map[engine.Key]engine.Object) bool {
				other := objects[o.Key()]
				return other != nil && !own.privileges.Equal(split(other).privileges)
			})
			if !contradicted {
				continue
			}

			group = c.group(i, func(j int) bool {
				return theirs(j).definition != nil && own.privileges.Equal(theirs(j).privileges)
			})
			if group != "" {
				c.add(group, "the privileges "+formatACL(catalog, own.privileges)+
					" on "+describe(catalog, db, o)+own.changed())
			}
		}
	}
}

// objectsOf omits seqd's own records, such as markers, worker IDs and the allocation audit.
func objectsOf(c *engine.Catalog, database engine.OID) (list []engine.Object) {
	if db, exists := c.DatabaseByOID(database); exists {
		list = slices.AppendSeq([]engine.Object{&db.DatabaseInfo}, db.Objects)
	} else if database == engine.InvalidOID {
		list = slices.Collect(c.Shared)
	}

	return slices.DeleteFunc(list, func(o engine.Object) bool {
		comment, isComment := o.(*engine.Comment)
		return o.Key().Bookkeeping() || (isComment && comment.Column < 0)
	})
}

// parts is a catalog object, divided into what is compared separately. It is zero for a missing object.
type parts struct {
	definition any
	privileges acl.ACL
	version    uint64 // The Raft log index of the last change, which is not compared.
}

// split relies on the field names that all kinds of objects share.
func split(o engine.Object) (p parts) {
	if o == nil {
		return p
	}

	rest := reflect.New(reflect.TypeOf(o).Elem()).Elem()
	rest.Set(reflect.ValueOf(o).Elem())
	if field := rest.FieldByName("ACL"); field.IsValid() {
		p.privileges = field.Interface().(acl.ACL)
		field.SetZero()
	}

	version := rest.FieldByName("Version")
	p.version = version.Uint()
	version.SetZero()

	p.definition = rest.Interface()
	return p
}

func (p parts) changed() string { return fmt.Sprintf(", as of entry %d", p.version) }

func roleName(c *engine.Catalog, oid engine.OID) string {
	if role, ok := c.RoleByOID(oid); ok {
		return quote(role.Name)
	}
	return "PUBLIC"
}

func formatACL(c *engine.Catalog, list acl.ACL) string {
	if list == nil {
		return "(default)"
	}

	var grants []string
	for _, item := range list.Sorted() {
		var names []string
		for privilege := range item.Granted.Each {
			names = append(names, privilege.Name())
		}
		grants = append(grants, roleName(c, item.Grantee)+": "+strings.Join(names, ", "))
	}

	return "(" + strings.Join(grants, "; ") + ")"
}

// describe names an object. The database is nil for a shared one.
func describe(c *engine.Catalog, db *engine.Database, o engine.Object) string {
	switch o := o.(type) {
	case *engine.Role:
		return "role " + quote(o.Name)
	case *engine.Membership:
		return "membership of " + roleName(c, o.Member) + " in " + roleName(c, o.Role)
	case *engine.Setting:
		return "settings of a role or a database (pg_db_role_setting) for " + roleName(c, o.Role)
	case *engine.DatabaseInfo:
		return "database " + quote(o.Name)
	case *engine.Schema:
		return "schema " + quote(db.Name) + ": " + quote(o.Name)
	case *engine.SecurityLabel:
		if x := o.Extension(); x != nil {
			return "extension " + quote(db.Name) + ": " + quote(x.Name)
		}
	case *engine.DefaultACL:
		return "default privileges of " + roleName(c, o.Role) + " in " + quote(db.Name)
	case *engine.Sequence:
		return "sequence " + Name(db, o.Schema, o.Name)
	case *engine.Table:
		if o.View != nil {
			return "view " + Name(db, o.Schema, o.Name)
		}
		return "table " + Name(db, o.Schema, o.Name)
	case *engine.Index:
		return "index " + Name(db, o.Schema, o.Name)
	case *engine.Type:
		return "type " + Name(db, o.Schema, o.Name)
	case *engine.Function:
		return "function " + Name(db, o.Schema, o.Name)
	}

	about := o.Key().OID
	if db != nil {
		if relation, ok := db.RelationByOID(about); ok {
			return "a comment or a label on " + describe(c, db, relation)
		}
	}

	return fmt.Sprintf("a comment or a label on the object with OID %d", about)
}

// compareRows counts the rows of each table by the replicas that have them.
func (c *comparison) compareRows(database engine.OID) {
	for i, r := range c.replicas {
		db, exists := r.Store.Catalog().DatabaseByOID(database)
		if !exists {
			continue
		}

		for t := range db.Tables {
			var tables []*engine.Rows
			for _, other := range c.replicas {
				tables = append(tables, other.Store.Contents().Rows(database, t.OID))
			}

			counts := map[string]int{}
			for row := range tables[i].All {
				counts[c.group(i, func(j int) bool {
					theirs, found := tables[j].Get(row.Number)
					return found && theirs.Values == row.Values
				})]++
			}

			delete(counts, "")
			for _, group := range slices.Sorted(maps.Keys(counts)) {
				c.add(group, fmt.Sprintf("%s of %s", phrase.Count(counts[group], "row"), describe(nil, db, t)))
			}
		}
	}
}

// String formats the result for a terminal. It omits nothing, because the operator must repeat every lost change.
func (c *comparison) String() string {
	if len(c.groups) == 0 {
		return "All data directories have the same definitions, privileges and rows.\n"
	}

	b := &strings.Builder{}
	b.WriteString("The data directories differ. What a directory lacks has either never reached it, or was dropped, revoked or deleted there.\n")
	for _, group := range c.groups {
		fmt.Fprintf(b, "%s:\n  %s\n", group, strings.Join(c.lines[group], "\n  "))
	}

	return b.String()
}
