// Package engine implements the replicated state: sequences, the rest of the catalog, table rows, and the commands
// that change them.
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
// record is a DatabaseInfo. A Comment or SecurityLabel can describe an object of either group.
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
