package syscat

import (
	"cmp"

	"seqd/engine"
	"seqd/protocol/dbname"
)

// After seqd run has renamed the default database, pg_database lists it under both names, as if there were two
// databases. The name with which the session has logged in gets the real OID, because queries compare the OID of
// current_database() with other catalogs.

// otherNameOID is the OID of the row for the other name. No database has it.
const otherNameOID engine.OID = 6

// IsRenamedDefault reports whether db is the default database under the name dbname.Run. A database that was created
// under this name is an ordinary one.
func IsRenamedDefault(db *engine.Database) bool {
	return db.Name == dbname.Run && db.OID == engine.PostgresDatabase
}

// CurrentDatabaseName returns the result of current_database().
func CurrentDatabaseName(env Env) string {
	db := env.Database()
	if IsRenamedDefault(db) && env.IsGuest() {
		return dbname.Default
	}
	return db.Name
}

// SessionDatabase returns the OID that pg_database shows for the database of any session. The argument guest reports
// whether that session has used the old name of the default database.
func SessionDatabase(env Env, database engine.OID, guest bool) engine.OID {
	if guest == env.IsGuest() {
		return database
	}
	if db, ok := env.Catalog().DatabaseByOID(database); ok && IsRenamedDefault(db) {
		return otherNameOID
	}
	return database
}

// ListedDatabase returns the database for an OID of pg_database.
func ListedDatabase(c *engine.Catalog, listed engine.OID) (*engine.Database, bool) {
	if db, ok := c.DatabaseByOID(engine.PostgresDatabase); ok && listed == otherNameOID && IsRenamedDefault(db) {
		return db, true
	}
	return c.DatabaseByOID(listed)
}

func databaseByOID(env Env, key value) Rows {
	return withOID(databases(env, found(ListedDatabase(env.Catalog(), keyOID(key)))), 0, keyOID(key))
}

func databaseByName(env Env, key value) Rows {
	list := found(env.Catalog().Database(key.Text()))
	if list == nil && key.Text() == dbname.Default {
		list = found(env.Catalog().DatabaseByOID(engine.PostgresDatabase))
	}
	return withText(databases(env, list), 1, key.Text())
}

// utf8 is the encoding's number, PG_UTF8.
const utf8 = 6

// databases returns the rows of pg_database for the given databases.
func databases(env Env, list []*engine.Database) Rows {
	_, oldNameTaken := env.Catalog().Database(dbname.Default)
	names := func(d *engine.Database) int {
		if IsRenamedDefault(d) && !oldNameTaken {
			return 2
		}
		return 1
	}

	return eachPart(list, names, func(row []value, d *engine.Database, part int) bool {
		name := d.Name
		if part == 1 {
			name = dbname.Default
		}

		copy(row, []value{
			oid(SessionDatabase(env, d.OID, part == 1)), text(name), oid(d.Owner), num(utf8), char('c'),
			flag(d.IsTemplate), flag(d.AllowConnections),
			num(int64(d.ConnectionLimit)), num(717), num(1), num(defaultTablespace),
			text(d.CollateName()), text(cmp.Or(d.Ctype, "C")), null, null, ACL(env.Catalog(), d.ACL),
		})
		return true
	})
}
