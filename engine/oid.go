package engine

import "seqd/engine/acl"

// OID identifies an object, as in PostgreSQL. That of a relation is unique in its database,
// that of a role or database in the cluster.
type OID = acl.OID

// OIDs that are fixed in PostgreSQL 15, the first OIDs of our ranges, and limits.
const (
	InvalidOID          OID = 0
	PgCatalogNamespace  OID = 11
	PgToastNamespace    OID = 99
	PublicNamespace     OID = 2200
	InformationSchema   OID = 13207 // as a fresh PostgreSQL 15 numbers it
	BootstrapSuperuser  OID = 10
	PgDatabaseOwner     OID = 6171
	PgReadAllData       OID = 6181
	PgWriteAllData      OID = 6182
	PgMonitor           OID = 3373
	PgReadAllSettings   OID = 3374
	PgReadAllStats      OID = 3375
	PgSignalBackend     OID = 4200
	PgCheckpoint        OID = 4544
	Template1Database   OID = 1
	Template0Database   OID = 4
	PostgresDatabase    OID = 5
	FirstNormalObjectID OID = 16384      // OIDs below it are reserved for objects that initdb makes
	FirstTemporaryOID   OID = 0xf0000000 // OIDs from here on belong to temporary objects, see Temp
	firstVersion            = 1          // the Version of all objects that initdb makes, see NewCatalog
	maxObjectSize           = 16 << 20   // bytes
)

// Class is a kind of object. Its number is the OID of PostgreSQL's catalog for that kind.
type Class OID

// Classes. The first ones are shared by all databases.
const (
	ClassRole                Class = 1260 // pg_authid
	ClassMembership          Class = 1261 // pg_auth_members
	ClassDatabase            Class = 1262 // pg_database
	ClassSetting             Class = 2964 // pg_db_role_setting
	ClassSharedComment       Class = 2396 // pg_shdescription
	ClassSharedSecurityLabel Class = 3592 // pg_shseclabel

	ClassSchema        Class = 2615 // pg_namespace
	ClassRelation      Class = 1259 // pg_class: sequences, tables, indexes
	ClassDefaultACL    Class = 826  // pg_default_acl
	ClassType          Class = 1247 // pg_type: enums and domains
	ClassComment       Class = 2609 // pg_description
	ClassSecurityLabel Class = 3596 // pg_seclabel
	ClassExtension     Class = 3079 // pg_extension, see Extension
	ClassWorkerID      Class = 9905 // no catalog, see WorkerID

	// Parts of a table, which have no record of their own; comments name them.
	ClassDefault    Class = 2604 // pg_attrdef
	ClassConstraint Class = 2606 // pg_constraint
)

// Shared tells whether objects of the class belong to no database.
func (c Class) Shared() bool {
	switch c {
	case ClassRole, ClassMembership, ClassDatabase, ClassSetting, ClassSharedComment, ClassSharedSecurityLabel:
		return true
	}
	return false
}

// Key names a record of the catalog.
type Key struct {
	Class Class
	// OID is the object's own if it has one. A Membership has the OID of the granted role
	// here, a Setting that of the database, a DefaultACL that of the role, and a Comment or
	// SecurityLabel that of its subject.
	OID OID
	// Second is the member of a Membership, the role of a Setting, the schema of a
	// DefaultACL, and the class of a Comment's or SecurityLabel's subject.
	Second   OID
	Sub      int32  // the column of a Comment or SecurityLabel, or the Kind of a DefaultACL
	Provider string // of a SecurityLabel
}

// Object is a record of the catalog, one of *Role, *Membership, *Setting,
// *DatabaseInfo, *Schema, *Sequence, *Table, *Index, *Type, *DefaultACL, *Comment,
// *SecurityLabel. Readers share the records of a catalog without locks, so a record is
// never changed: to change an object, put a changed copy.
type Object interface {
	Key() Key
	version() uint64
	at(version uint64) Object // returns a copy with this Version
	size() int                // returns roughly how many bytes its texts take
}
