package engine

import "seqd/engine/acl"

// OID identifies an object, as in PostgreSQL. A relation's OID is unique within its database. The OID of a role or
// database is unique within the cluster.
type OID = acl.OID

// OIDs that are fixed in PostgreSQL 15, the start of seqd's OID ranges, and related constants.
const (
	InvalidOID          OID = 0
	PgCatalogNamespace  OID = 11
	PgToastNamespace    OID = 99
	PublicNamespace     OID = 2200
	InformationSchema   OID = 13207 // the OID in a freshly initialized PostgreSQL 15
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
	FirstNormalObjectID OID = 16384      // lower OIDs are reserved for built-in objects
	FirstTemporaryOID   OID = 0xf0000000 // this and higher OIDs are for temporary objects (see Temp)
	firstVersion            = 1          // Version of all initial objects (see NewCatalog)
	maxObjectSize           = 16 << 20   // maximum size of an object's definition, in bytes
)

// Class is a kind of object. Its value is the OID of the PostgreSQL system catalog that stores objects of that
// kind.
type Class OID

// Object classes. The first six are shared by all databases.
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
	ClassWorkerID      Class = 9905 // not a PostgreSQL catalog; see WorkerID

	// Defaults and constraints are stored inside their Table, not as separate records. Comments and dependencies
	// refer to them by these classes.
	ClassDefault    Class = 2604 // pg_attrdef
	ClassConstraint Class = 2606 // pg_constraint
)

// Shared reports whether objects of this class are cluster-wide rather than part of one database.
func (c Class) Shared() bool {
	switch c {
	case ClassRole, ClassMembership, ClassDatabase, ClassSetting, ClassSharedComment, ClassSharedSecurityLabel:
		return true
	}
	return false
}

// Key identifies a record in the catalog.
type Key struct {
	Class Class
	// OID is normally the object's own OID. The exceptions are:
	//
	//   - Membership: the granted role
	//   - Setting: the database
	//   - DefaultACL: the role
	//   - Comment and SecurityLabel: the described object
	OID OID
	// Second is a further OID that completes the key of these objects:
	//
	//   - Membership: the member
	//   - Setting: the role
	//   - DefaultACL: the schema
	//   - Comment and SecurityLabel: the class of the described object
	Second   OID
	Sub      int32  // the column of a Comment or SecurityLabel, or the Kind of a DefaultACL
	Provider string // the provider of a SecurityLabel
}

// Object is a record in the catalog: a *Role, *Membership, *Setting, *DatabaseInfo, *Schema, *Sequence, *Table,
// *Index, *Type, *Function, *DefaultACL, *Comment or *SecurityLabel.
//
// Invariant: a stored record is never modified, because readers share it without locks. To change an object, put a
// modified copy.
type Object interface {
	Key() Key
	version() uint64
	at(version uint64) Object // returns a copy with the given Version
	size() int                // returns the approximate size of the variable-length data, in bytes
}
