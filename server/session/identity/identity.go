// Package identity answers three questions for one session: which role it acts as, what that role has permission to
// do, and which object a name refers to. They belong together because the search path depends on the role, and skips
// the schemas that the role cannot use.
//
// The answers are derived from the session's settings and from its view of the catalog, and are cached until one of
// the two changes. The package follows PostgreSQL's miscinit.c and namespace.c.
package identity

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/session/settings"
	"seqd/server/sql/namespace"
)

// Catalogs is a session's view of the catalog, which includes its temporary objects and uncommitted changes.
type Catalogs interface {
	namespace.CatalogSource
	// Temp returns the session's temporary objects. It returns nil until the first call of MakeTemp.
	Temp() *engine.Temp
	// MakeTemp returns the session's temporary schema, which it creates if necessary.
	MakeTemp() engine.OID
	// UseTemp records that the transaction has used the temporary schema.
	UseTemp()
}

// Identity holds the roles and the search path of one session. Only Login and DatabaseName are safe for concurrent use.
type Identity struct {
	catalogs     Catalogs
	settings     *settings.Set
	login        *engine.Role
	databaseName string
	database     engine.OID

	within engine.OID   // The schema that EnterSchema has put first in the search path, or 0.
	acting *engine.Role // The role that SetActing has made current, or nil.
	roles  roles
	path   *searchPath // Cached result of resolvedPath, or nil.
}

// New returns the identity of a session that has logged in to a database. The caller must have called CheckConnect.
func New(catalogs Catalogs, set *settings.Set, login *engine.Role, db *engine.Database) Identity {
	return Identity{catalogs: catalogs, settings: set, login: login, database: db.OID, databaseName: db.Name}
}

// CheckConnect returns a FATAL error unless the role has permission to connect to the database.
func CheckConnect(catalog *engine.Catalog, login *engine.Role, db *engine.Database) error {
	if !db.AllowConnections {
		return sqlstate.Fatalf(sqlstate.ObjectNotInPrerequisiteState,
			"database \"%s\" is not currently accepting connections", db.Name)
	}

	who := engine.Access{Catalog: catalog, Database: db}
	if who.Has(login.OID, acl.Database, db.Owner, db.ACL, acl.Connect) == 0 {
		return sqlstate.Fatalf(sqlstate.InsufficientPrivilege, "permission denied for database \"%s\"", db.Name).
			WithDetail("User does not have CONNECT privilege.")
	}

	return nil
}

// Login returns the login role as it was when the session started.
func (id *Identity) Login() *engine.Role { return id.login }

// DatabaseName returns the name that the database had when the session started.
func (id *Identity) DatabaseName() string { return id.databaseName }

// DropCaches discards the references to the catalog that the Identity has cached, so that an idle session does not keep
// an old version in memory.
func (id *Identity) DropCaches() {
	id.path = nil
	id.roles.catalog = nil
}

// db returns the session's database, or nil if it has been dropped.
func (id *Identity) db() *engine.Database {
	db, _ := id.catalogs.Catalog().DatabaseByOID(id.database)
	return db
}

// tempSchema returns the session's temporary schema, or InvalidOID if it has none.
func (id *Identity) tempSchema() engine.OID { return id.catalogs.Temp().Schema() }
