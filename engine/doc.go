// Package engine implements the replicated state: sequences, the rest of the catalog, table rows, and the commands
// that change them.
//
// # Files
//
// Start with sequence_object.go, command.go and store.go. The arithmetic of nextval is in package sequence.
//
// The state, and the commands that change it:
//
//	store.go, command.go   the Store, the commands in the Raft log, and Apply, which executes them
//	write.go, draft.go     how a commit's writes build the next catalog
//	check.go               the checks with which Apply rejects an unsafe commit
//	merge.go               applying a large commit in the background
//	snapshot*, part.go     writing and loading a snapshot
//	format.go, marker.go   the stored formats, and the facts that are stored as hidden comments
//	tx*, savepoint.go      a transaction's uncommitted changes; start with tx.go
//	temp.go                a session's temporary objects
//	lock_*                 the names and the modes of locks; the leader's allocator holds the locks
//
// Sequences:
//
//	sequence_object.go     a sequence's definition and position
//	options.go             the options of CREATE SEQUENCE and ALTER SEQUENCE
//	label_options.go       seqd's own options, which time_order.go and offline.go interpret
//	private.go             the position of a sequence that a transaction has created or altered
//	keys*                  counters per key and request IDs; start with keys_command.go
//	suspension.go          suspended sequences; hold.go suspends all of them after a restore
//	skip.go                advancing all sequences at once
//	redefinition.go        DDL that changes which sequence a call uses, until it is archived
//	range_limit.go         the limits on seqd.nextval_range
//	id_offset.go           the offsets of a test server's --ids
//	sequence_use.go        usage statistics
//	audit*                 the records of which session received which values
//	worker_id.go           leased worker IDs
//
// The rest of the catalog, and rows:
//
//	catalog.go, database*  the Catalog and its databases; initdb.go creates the first ones
//	oid.go                 the identifiers and keys of objects
//	relation.go            tables and indexes; table_marker.go records what a dump has omitted from them
//	rows.go                the rows of tables
//	role.go, access.go     roles and their privileges
//	depend*, attached.go   dependencies, and what DROP removes
//	expression.go          the references in stored expressions
//	comment.go, extension.go, function*, row_type.go, trigger.go, type.go, view.go
//	                       one kind of object each
//
// Containers and memory:
//
//	dense.go, ordered_map.go  copy-on-write maps, by OID and by any ordered key
//	names.go                  the index of relations by name
//	sizer.go, footprint.go    the memory of the state, and of a session's part in it
//	sequence_memory.go        the memory that sequences need once they are used
//
// # Invariants
//
// Determinism: every node applies the same commands in Raft log order and must reach the same state. The package
// therefore does no I/O and uses no clock, random numbers, locks or goroutines, and no result depends on the
// iteration order of a Go map. Every choice (OIDs, names, defaults) is either made before a command is proposed or
// derived from the state alone.
//
// Immutability: a value is published once readers can see it, and it is never modified after that. To change it, a
// writer makes a fork, which is a copy-on-write copy that takes constant time. Snapshots, transactions and branches
// (databases created from a template) share memory in this way.
//
// # Reading the catalog
//
// A Catalog holds all definitions at one point in time. It is immutable, so an unchanged pointer means that no
// definition has changed. The objects in it are pointers to immutable records. Role, Membership and Setting are
// shared by all databases. Schema, Sequence, Table, Index, Type and DefaultACL belong to one Database, whose own
// record is a DatabaseInfo. A Comment or SecurityLabel can describe an object of either group. Both also store seqd's
// own data, which users cannot see (see marker.go and SecurityLabel.Internal).
//
// Objects can be looked up by OID and by name, and iterated in OID order (for seq := range db.Sequences). The
// sequences, tables and indexes of a schema share one namespace: Database.Relation looks up a name, and RelationsIn
// lists a schema in name order. OwnedSequences, IndexesOf, DefaultUsers, Referencing and Mentions find dependent
// objects without a scan. A Table contains its columns, defaults and constraints.
//
// A nil ACL means the default privileges for the object's kind (see engine/acl). Access provides the role
// membership information that engine/acl needs.
//
// # Changing the catalog
//
// Begin returns a Tx, which holds a transaction's private changes on top of a catalog. To change an object, copy its
// record, modify the copy and pass it to Tx.Put. Tx.Drop removes an object. Both fail if the copy's Version is no
// longer current. A sequence needs CreateSequence, and AlterSequence or SetOptions for a change that
// affects its values.
//
// Drop also removes the comments, security labels, settings, memberships and default privileges attached to the
// object. The caller must drop or change all other objects that refer to it, such as owned sequences, indexes and
// defaults. A commit that would leave a dangling reference fails with 40001 (serialization_failure), regardless of
// which transaction caused the conflict.
//
// Tx.Commit returns the command to propose, or nil if only temporary objects changed. After the command is
// committed, Tx.KeepTemp saves the changes to temporary objects, which each session stores in its own Temp.
//
// Counters per key are not part of the catalog. The commands Allocate and Tick change them directly. Tx.LoadKey and
// the methods next to it collect changes that take effect at commit. Store.Counters reads them (see engine/counters).
//
// CREATE DATABASE and DROP DATABASE are separate commands, CreateDatabase and DropDatabase. To rename a database or
// change its owner, Put its DatabaseInfo.
//
// # Build time
//
// When a package uses a type, the Go compiler loads every type that it can reach through fields and method
// signatures, exported or not. If it finds an instance of a generic type, it compiles all methods of that instance
// again, with the generic functions that they call. The catalog has about 25 such instances and as many importers.
// Methods on its containers (dense, node and table) would more than double the time to rebuild seqd after a change in
// this package. Their operations are therefore generic functions, which are compiled only where they are called.
// TestImportersCompileNoGenericMethods enforces this.
package engine
