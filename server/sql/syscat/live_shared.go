package syscat

import (
	"cmp"
	"iter"
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/seqlabel"
)

// ACL converts an access control list to an aclitem[] value. A nil list, which means the default privileges,
// becomes NULL.
func ACL(c *engine.Catalog, list acl.ACL) value {
	if list == nil {
		return null
	}

	elems := make([]value, len(list))
	for i, item := range list {
		elems[i] = text(item.Format(func(role engine.OID) string {
			if r, ok := c.RoleByOID(role); ok {
				return r.Name
			}
			return pgtypes.TextOf(pgtypes.Oid, oid(role))
		}))
	}

	if len(elems) == 0 { // PostgreSQL's empty ACL has one dimension, and psql 18 checks for that.
		return pgtypes.NewArray(&pgtypes.Array{Elem: pgtypes.AclItem, Dims: []pgtypes.Dim{{Lower: 1}}})
	}

	return pgtypes.List(pgtypes.AclItem, elems)
}

func schemas(env Env, list []*engine.Schema) Rows {
	return each(list, func(row []value, s *engine.Schema) {
		copy(row, []value{oid(s.OID), text(s.Name), oid(s.Owner), ACL(env.Catalog(), s.ACL)})
	})
}

// initdb does not create the predefined roles in OID order. It creates firstRoles before some roles with lower OIDs,
// and lastRoles after some roles with higher OIDs.
var (
	firstRoles = []engine.OID{
		engine.BootstrapSuperuser, engine.PgDatabaseOwner, engine.PgReadAllData, engine.PgWriteAllData,
	}
	lastRoles = []engine.OID{engine.PgSignalBackend, engine.PgCheckpoint}
)

// inInitdbOrder sorts roles into their physical order in PostgreSQL's pg_authid. This order is visible in queries that
// do not sort, such as the list of a role's memberships in psql's \du.
func inInitdbOrder[T any](list []T, role func(T) engine.OID) []T {
	rank := func(oid engine.OID) int {
		switch i := slices.Index(lastRoles, oid); {
		case oid >= engine.FirstNormalObjectID:
			return len(firstRoles) + 1 + len(lastRoles)
		case i >= 0:
			return len(firstRoles) + 1 + i
		}

		if i := slices.Index(firstRoles, oid); i >= 0 {
			return i
		}

		return len(firstRoles)
	}

	slices.SortStableFunc(list, func(a, b T) int {
		return cmp.Or(cmp.Compare(rank(role(a)), rank(role(b))), cmp.Compare(role(a), role(b)))
	})

	return list
}

func roleOID(r *engine.Role) engine.OID { return r.OID }

func roleRow(row []value, r *engine.Role) {
	password := null
	if r.Password != "" {
		password = text(r.Password)
	}

	copy(row, []value{
		oid(r.OID), text(r.Name), flag(r.Superuser), flag(r.Inherit), flag(r.CreateRole),
		flag(r.CreateDB), flag(r.CanLogin),
		flag(r.Replication), flag(r.BypassRLS), num(int64(r.ConnectionLimit)), password, timeValue(r.ValidUntil),
	})
}

// timeValue returns a time, which may be infinite, as timestamptz.
func timeValue(t engine.Time) value {
	if !t.Set {
		return null
	}
	return num(t.Micros) // Both representations count from 2000-01-01.
}

func memberRow(row []value, m *engine.Membership) {
	copy(row, []value{oid(m.Role), oid(m.Member), oid(m.Grantor), flag(m.Admin)})
}

func settingRow(row []value, s *engine.Setting) {
	var list []value
	for _, p := range s.Config {
		list = append(list, text(p.Name+"="+p.Value))
	}
	copy(row, []value{oid(s.Database), oid(s.Role), pgtypes.List(pgtypes.Text, list)})
}

func extensionRow(row []value, x *engine.Extension) {
	copy(row, []value{oid(x.OID), text(x.Name), oid(x.Owner), oid(x.Schema), flag(true), text(x.Version), null, null})
}

func defaultACLRows(env Env) Rows {
	return each(collect(env.Database().DefaultACLs), func(row []value, d *engine.DefaultACL) {
		copy(row, []value{oid(d.OID), oid(d.Role), oid(d.Schema), char(d.Kind), ACL(env.Catalog(), d.ACL)})
	})
}

func commentRow(row []value, c *engine.Comment) {
	copy(row, []value{oid(c.OID), oid(engine.OID(c.Class)), num(int64(c.Column)), text(c.Text)})
}

// commentsOf returns the comments about an object of any class, its columns included.
func commentsOf(env Env, key value) Rows {
	var list []*engine.Comment
	for _, class := range []engine.Class{engine.ClassRelation, engine.ClassSchema, engine.ClassType,
		engine.ClassConstraint, engine.ClassDefault, engine.ClassExtension,
		engine.ClassFunction, engine.ClassTrigger} {
		env.Database().CommentsAbout(class, keyOID(key), func(c *engine.Comment) bool {
			list = append(list, c)
			return true
		})
	}

	return each(list, commentRow)
}

func sharedCommentRow(row []value, c *engine.Comment) {
	copy(row, []value{oid(c.OID), oid(engine.OID(c.Class)), text(c.Text)})
}

// securityLabels returns all visible labels of a database.
func securityLabels(env Env) []*engine.SecurityLabel {
	db := env.Database()
	return visibleLabels(env, collect(db.SecurityLabels), db.Sequences)
}

// labelsOf returns the labels on an object of any class, its columns included.
func labelsOf(env Env, key value) Rows {
	db := env.Database()
	sequences := slices.Values(found(db.SequenceByOID(keyOID(key))))
	return each(visibleLabels(env, db.SecurityLabelsOn(keyOID(key)), sequences), labelRow)
}

// visibleLabels returns the stored labels that are not internal, and a label for each of the sequences whose label
// options differ from the defaults. It overwrites stored. A secret that a suspended sequence has never used is hidden,
// because it does not belong to the position.
func visibleLabels(
	env Env, stored []*engine.SecurityLabel, sequences iter.Seq[*engine.Sequence],
) []*engine.SecurityLabel {
	list := slices.DeleteFunc(stored, (*engine.SecurityLabel).Internal)
	for seq := range sequences {
		showSecret := seq.Values() == engine.ShuffledValues && seesSecret(env, seq) &&
			slices.Contains([]engine.Cause{"", engine.SecretInUse}, env.Database().MarkedCause(seq))
		if text := seqlabel.Of(seq, env.Database().Audited(seq.OID)).Text(showSecret); text != "" {
			list = append(list, &engine.SecurityLabel{
				Class:    engine.ClassRelation,
				OID:      seq.OID,
				Provider: "seqd",
				Label:    text,
			})
		}
	}

	return list
}

// seesSecret reports whether the current role has permission to see the secret of a shuffled sequence.
func seesSecret(env Env, seq *engine.Sequence) bool {
	viewer, ok := env.(interface{ CurrentUser() string })
	if !ok {
		return false
	}
	role, ok := env.Catalog().Role(viewer.CurrentUser())
	return ok && seq.SecretVisibleTo(engine.Access{Catalog: env.Catalog(), Database: env.Database()}, role.OID)
}

func labelRow(row []value, l *engine.SecurityLabel) {
	copy(row, []value{oid(l.OID), oid(engine.OID(l.Class)), num(int64(l.Column)), text(l.Provider), text(l.Label)})
}

func sharedLabelRow(row []value, l *engine.SecurityLabel) {
	copy(row, []value{oid(l.OID), oid(engine.OID(l.Class)), text(l.Provider), text(l.Label)})
}

// sharedDependRows returns the dependencies of objects on roles, as owners (o) and in ACLs (a). Like PostgreSQL, it
// omits the roles that cannot be dropped.
func sharedDependRows(env Env) Rows {
	var rows [][]value
	add := func(database, class, object, owner engine.OID, list acl.ACL) {
		entry := func(role engine.OID, kind byte) {
			if role >= engine.FirstNormalObjectID {
				rows = append(rows, []value{
					oid(database), oid(class), oid(object), num(0), num(authidCatalog), oid(role), char(kind),
				})
			}
		}

		entry(owner, 'o')
		seen := map[engine.OID]bool{owner: true}
		list.Roles(func(role engine.OID) bool {
			if !seen[role] {
				seen[role] = true
				entry(role, 'a')
			}
			return true
		})
	}

	db := env.Database()
	db.Schemas(func(s *engine.Schema) bool {
		add(db.OID, namespaceCatalog, s.OID, s.Owner, s.ACL)
		return true
	})

	db.Sequences(func(s *engine.Sequence) bool {
		add(db.OID, classCatalog, s.OID, s.Owner, s.ACL)
		return true
	})

	db.Tables(func(t *engine.Table) bool {
		add(db.OID, classCatalog, t.OID, t.Owner, t.ACL)
		return true
	})

	db.Types(func(t *engine.Type) bool {
		add(db.OID, typeCatalog, t.OID, t.Owner, t.ACL)
		return true
	})

	db.Functions(func(f *engine.Function) bool {
		add(db.OID, procCatalog, f.OID, f.Owner, f.ACL)
		return true
	})

	db.DefaultACLs(func(d *engine.DefaultACL) bool {
		add(db.OID, engine.OID(engine.ClassDefaultACL), d.OID, d.Role, d.ACL)
		return true
	})

	db.Extensions(func(x *engine.Extension) bool {
		add(db.OID, extensionCatalog, x.OID, x.Owner, nil)
		return true
	})

	env.Catalog().Databases(func(d *engine.Database) bool {
		add(0, databaseCatalog, d.OID, d.Owner, d.ACL)
		return true
	})

	return each(rows, fillRow)
}
