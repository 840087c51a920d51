package engine

import "seqd/engine/acl"

// NewCatalog returns the catalog of a new cluster, equivalent to the one that PostgreSQL 15's initdb creates. It
// contains the superuser postgres, the predefined roles, and the databases template1, template0 and postgres. Each
// database has the schemas pg_catalog, pg_toast, public and information_schema. PostgreSQL's built-in objects in
// these schemas never change, so they are not stored in the catalog.
//
// All initial objects have version 1. No command can assign that version, because versions are Raft log indexes and
// Raft uses index 1 itself.
func NewCatalog() *Catalog { return newCatalog("", "") }

func newCatalog(collate, ctype string) *Catalog {
	c := &Catalog{nextOID: FirstNormalObjectID}
	addShared(c)

	for _, d := range []DatabaseInfo{
		{OID: Template1Database, Name: "template1", AllowConnections: true, IsTemplate: true, ACL: templateACL()},
		{OID: Template0Database, Name: "template0", IsTemplate: true, ACL: templateACL()},
		{OID: PostgresDatabase, Name: "postgres", AllowConnections: true},
	} {
		d.Collate = collate
		d.Ctype = ctype
		addDatabase(c, d)
	}

	addDatabaseComments(c)
	return c
}

// InitialLocale returns the locale that the cluster was created with, in the form of DatabaseInfo. Only the initial
// databases record it, so the result is the C locale if all three have been dropped.
func (c *Catalog) InitialLocale() (collate, ctype string) {
	for _, oid := range []OID{Template0Database, Template1Database, PostgresDatabase} {
		if d, ok := denseGet(c.databases, oid); ok {
			return d.Collate, d.Ctype
		}
	}
	return "", ""
}

// addShared adds the initial roles and their memberships.
func addShared(c *Catalog) {
	v := &draft{c: c, d: &Database{}}
	v.put(&Role{
		OID:             BootstrapSuperuser,
		Name:            "postgres",
		Superuser:       true,
		Inherit:         true,
		CreateRole:      true,
		CreateDB:        true,
		CanLogin:        true,
		Replication:     true,
		BypassRLS:       true,
		ConnectionLimit: -1,
		Version:         firstVersion,
	})

	for _, r := range predefined {
		v.put(&Role{OID: r.oid, Name: r.name, Inherit: true, ConnectionLimit: -1, Version: firstVersion})
	}

	for _, role := range []OID{PgReadAllSettings, PgReadAllStats, pgStatScanTables} {
		v.put(&Membership{Role: role, Member: PgMonitor, Grantor: BootstrapSuperuser, Version: firstVersion})
	}
}

const pgStatScanTables OID = 3377

// predefined lists the predefined roles of PostgreSQL 15.
var predefined = []struct {
	oid  OID
	name string
}{
	{PgMonitor, "pg_monitor"},
	{PgReadAllSettings, "pg_read_all_settings"},
	{PgReadAllStats, "pg_read_all_stats"},
	{pgStatScanTables, "pg_stat_scan_tables"},
	{PgSignalBackend, "pg_signal_backend"},
	{PgCheckpoint, "pg_checkpoint"},
	{4569, "pg_read_server_files"},
	{4570, "pg_write_server_files"},
	{4571, "pg_execute_server_program"},
	{PgDatabaseOwner, "pg_database_owner"},
	{PgReadAllData, "pg_read_all_data"},
	{PgWriteAllData, "pg_write_all_data"},
}

// templateACL returns the ACL that initdb sets on template databases. Everyone can connect, but only the owner can
// create objects.
func templateACL() acl.ACL {
	return acl.ACL{
		{Grantee: acl.Public, Grantor: BootstrapSuperuser, Granted: acl.Connect},
		{Grantee: BootstrapSuperuser, Grantor: BootstrapSuperuser, Granted: acl.Create | acl.Temporary | acl.Connect},
	}
}

// addDatabase adds one of the initial databases.
func addDatabase(c *Catalog, info DatabaseInfo) {
	info.Owner = BootstrapSuperuser
	info.ConnectionLimit = -1
	info.Version = firstVersion
	d := &Database{DatabaseInfo: info}
	v := &draft{c: c, d: d}
	densePut(&c.databases, info.OID, d)
	v.put(&info)
	addSchemas(d)
}

// addSchemas adds the schemas that every database has.
func addSchemas(d *Database) {
	v := &draft{c: &Catalog{nextOID: FirstNormalObjectID}, d: d}
	used := func(owner OID) acl.ACL {
		return acl.ACL{
			{Grantee: owner, Grantor: owner, Granted: acl.Usage | acl.Create},
			{Grantee: acl.Public, Grantor: owner, Granted: acl.Usage},
		}
	}

	for _, s := range []Schema{
		{OID: PgCatalogNamespace, Name: "pg_catalog", Owner: BootstrapSuperuser, ACL: used(BootstrapSuperuser)},
		{OID: PgToastNamespace, Name: "pg_toast", Owner: BootstrapSuperuser},
		{OID: PublicNamespace, Name: "public", Owner: PgDatabaseOwner, ACL: used(PgDatabaseOwner)},
		{OID: InformationSchema, Name: "information_schema", Owner: BootstrapSuperuser, ACL: used(BootstrapSuperuser)},
	} {
		v.put(s.at(firstVersion))
	}

	for oid, text := range schemaComments {
		v.put(&Comment{Class: ClassSchema, OID: oid, Text: text, Version: firstVersion})
	}
}

// schemaComments holds the comments that initdb sets on schemas. Go iterates over this map in random order, but
// every node still builds the same catalog, because the comments are inserted into a sorted tree.
var schemaComments = map[OID]string{
	PgCatalogNamespace: "system catalog schema",
	PgToastNamespace:   "reserved schema for TOAST tables",
	PublicNamespace:    "standard public schema",
}

func addDatabaseComments(c *Catalog) {
	v := &draft{c: c, d: &Database{}}
	for _, x := range []Comment{
		{OID: Template1Database, Text: "default template for new databases"},
		{OID: Template0Database, Text: "unmodifiable empty database"},
		{OID: PostgresDatabase, Text: "default administrative connection database"},
	} {
		x.Class = ClassDatabase
		v.put(x.at(firstVersion))
	}
}
