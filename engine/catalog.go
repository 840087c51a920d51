package engine

// Catalog holds the definitions of all objects in a cluster at one point in time.
//
// Invariant: a Catalog is never modified once readers can see it. Readers therefore share it without locks, and a
// cached query plan stays valid as long as the Catalog pointer is unchanged.
type Catalog struct {
	nextOID       OID
	roles         table[OID, *Role]
	roleNames     table[string, OID]
	memberships   table[uint64, *Membership] // keyed by (role, member)
	memberOf      pairs                      // (member, role) pairs
	settings      table[uint64, *Setting]    // keyed by (database, role)
	databases     dense[*Database]
	databaseNames table[string, OID]
	notes         notes // comments and security labels on roles and databases
	// For each role, how often it appears as the owner of a database or in a database's ACL.
	mentions  table[OID, int]
	roleBytes int64 // total Footprint of the roles, memberships and settings
}

// fork returns a copy that can be modified without affecting c.
func (c *Catalog) fork() *Catalog {
	return &Catalog{
		nextOID:       c.nextOID,
		roles:         tableFork(c.roles),
		roleNames:     tableFork(c.roleNames),
		memberships:   tableFork(c.memberships),
		memberOf:      c.memberOf.fork(),
		settings:      tableFork(c.settings),
		databases:     denseFork(c.databases),
		databaseNames: tableFork(c.databaseNames),
		notes:         c.notes.fork(),
		mentions:      tableFork(c.mentions),
		roleBytes:     c.roleBytes,
	}
}

// NextOID returns the next unused OID. Every object that was ever committed has a lower OID.
func (c *Catalog) NextOID() OID { return c.nextOID }

// Database returns the database with the given name.
func (c *Catalog) Database(name string) (*Database, bool) {
	oid, ok := tableGet(c.databaseNames, name)
	if !ok {
		return nil, false
	}
	return denseGet(c.databases, oid)
}

// DatabaseByOID returns the database with the given OID.
func (c *Catalog) DatabaseByOID(oid OID) (*Database, bool) { return denseGet(c.databases, oid) }

// Databases yields all databases in OID order.
func (c *Catalog) Databases(yield func(*Database) bool) {
	denseAll(c.databases, func(_ OID, d *Database) bool { return yield(d) })
}

// Role returns the role with the given name.
func (c *Catalog) Role(name string) (*Role, bool) {
	oid, ok := tableGet(c.roleNames, name)
	if !ok {
		return nil, false
	}
	return tableGet(c.roles, oid)
}

// RoleByOID returns the role with the given OID.
func (c *Catalog) RoleByOID(oid OID) (*Role, bool) { return tableGet(c.roles, oid) }

// Roles yields all roles in OID order.
func (c *Catalog) Roles(yield func(*Role) bool) {
	tableAll(c.roles, func(_ OID, r *Role) bool { return yield(r) })
}

// Membership returns the record that makes member a direct member of role.
func (c *Catalog) Membership(role, member OID) (*Membership, bool) {
	return tableGet(c.memberships, pair(role, member))
}

// Memberships yields all role memberships, ordered by role and then by member.
func (c *Catalog) Memberships(yield func(*Membership) bool) {
	tableAll(c.memberships, func(_ uint64, m *Membership) bool { return yield(m) })
}

// MembersOf yields one Membership for each direct member of the given role, ordered by the member's OID.
func (c *Catalog) MembersOf(role OID, yield func(*Membership) bool) {
	tableFrom(c.memberships, pair(role, 0), func(_ uint64, m *Membership) bool { return m.Role == role && yield(m) })
}

// RolesOf yields the direct memberships of member in other roles, ordered by the OID of the granted role.
func (c *Catalog) RolesOf(member OID, yield func(*Membership) bool) {
	c.memberOf.eachSecond(member, func(role OID) bool {
		m, _ := tableGet(c.memberships, pair(role, member))
		return yield(m)
	})
}

// Setting returns the parameter settings for a role in a database. An OID of 0 selects the entry that applies to
// all databases or to all roles.
func (c *Catalog) Setting(database, role OID) (*Setting, bool) {
	return tableGet(c.settings, pair(database, role))
}

// Settings yields all settings, ordered by database and then by role.
func (c *Catalog) Settings(yield func(*Setting) bool) {
	tableAll(c.settings, func(_ uint64, s *Setting) bool { return yield(s) })
}

// Comment returns the comment on a shared object: a role or a database.
func (c *Catalog) Comment(class Class, oid OID) (string, bool) { return c.notes.comment(class, oid, 0) }

// Comments yields the comments on all shared objects.
func (c *Catalog) Comments(yield func(*Comment) bool) { c.notes.comments(yield) }

// SecurityLabels yields the security labels of all shared objects.
func (c *Catalog) SecurityLabels(yield func(*SecurityLabel) bool) { c.notes.labels(yield) }

// Mentions counts the references to a role as an owner or in an ACL. It yields one count for each database that
// contains such references. References by the databases themselves, such as a database's owner, are yielded as a
// separate count with InvalidOID as the database.
func (c *Catalog) Mentions(role OID, yield func(database OID, n int) bool) {
	if n, ok := tableGet(c.mentions, role); ok && !yield(InvalidOID, n) {
		return
	}

	denseAll(c.databases, func(oid OID, d *Database) bool {
		n := d.Mentions(role)
		return n == 0 || yield(oid, n)
	})
}

// DatabasesOf yields the databases that a role owns, or in whose ACLs it appears. For a built-in role, whose references
// are not counted, it yields all databases.
func (c *Catalog) DatabasesOf(role OID) func(yield func(*Database) bool) {
	return func(yield func(*Database) bool) {
		if role < FirstNormalObjectID {
			c.Databases(yield)
			return
		}

		missing, _ := tableGet(c.mentions, role)
		c.Databases(func(d *Database) bool {
			before := missing
			for _, r := range rolesOf(&d.DatabaseInfo) {
				if r == role {
					missing--
				}
			}
			return (missing == before || yield(d)) && missing > 0
		})
	}
}

// sawOID raises nextOID above oid, so that a committed OID is never reused. It ignores temporary OIDs.
func (c *Catalog) sawOID(oid OID) {
	if oid >= c.nextOID && oid < FirstTemporaryOID {
		c.nextOID = oid + 1
	}
}
