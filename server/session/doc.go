// Package session implements one client session: its statements, portals, transaction, settings and sequence state
// (currval, lastval and cached values). It translates protocol messages into calls to the engine, and the results
// into protocol messages. It accesses the network only through Conn, and Raft only through Backend.
//
// A message is handled on one of three paths, which clients cannot distinguish:
//   - The slow path (handle.go) decodes, plans and executes any message.
//   - The fast path (fastpath.go) answers repeated nextval, BEGIN, COMMIT and ROLLBACK messages without decoding
//     them.
//   - The replay fast path (fastpath_replay.go) answers an exact repetition of a whole request after one
//     comparison.
//
// # Files
//
// The rules of nextval are not in this package, but in package values. To follow a call, read handle.go, simple.go,
// portal.go and sequences.go, and then fastpath.go.
//
// The session and its messages:
//
//	session.go, state.go    the Session, and the part of it that is independent of the protocol
//	conn.go, backend.go     the interfaces to the client and to Raft
//	directory.go, cache.go  what the sessions of a server share
//	handle.go               the dispatch of one message
//	simple.go, extended.go  the simple and the extended query protocol
//	prepared.go, portal.go  analyzing and running a statement; plan_cache.go keeps its plan
//	flush.go, encoding.go   buffered responses, and the client's encoding
//
// Sequences:
//
//	sequences.go            the connection to package values
//	sequence_calls.go       the sequence functions of a statement
//	outlook.go              predicting whether a setval follows a read
//	fastpath*               repeated calls of nextval
//	rows.go, series.go      queries that only call nextval, and bypass the executor
//	expect.go               one reservation for all sequences of a statement
//	keys_*, workers.go      counters per key, and worker IDs
//	offline.go              sequences that work without a leader
//	setval_guard.go         rejecting a setval whose table lacks rows
//	load.go, suspension.go  loading dumps, and suspending the sequences that they leave incomplete
//
// Transactions, and what a statement waits for:
//
//	transaction*            transaction blocks, savepoints, commits and transaction IDs
//	isolation*              isolation levels; snapshot.go exports a snapshot
//	deferred.go             deferred constraints
//	lock_table.go, name_lock.go, row_locks.go
//	                        the locks on tables, new names and rows
//	staleness.go            waiting until the node has applied the latest DDL
//	archive.go, redefinition.go
//	                        waiting until a change is archived
//
// What package sql needs from a session:
//
//	evaluator.go, table_*   for queries: the environment, rows, and the limit on their memory
//	ddl_session.go          for DDL; temp.go handles temporary objects
//	call_*, trigger.go      for user-defined functions and triggers
//	access.go               the files of authentication rules
//	tolerance.go            statements that PostgreSQL 15 rejects, although seqd could run them
//	run_database.go         how tests drop and create the database of seqd run
//
// The statements that the session executes itself:
//
//	set.go                  SET and SHOW; settings_cache.go caches the values that every statement needs
//	bulk.go                 COPY and CREATE TABLE AS
//	cursor.go, explain.go, listen.go
//	                        cursors, EXPLAIN, and LISTEN and NOTIFY
//	utility.go              DISCARD and the other utility statements
//
// Limits, logs, and what clients see of the server:
//
//	account.go, footprint.go, shed.go, idle.go
//	                        counting the session's memory, and giving it back
//	budget.go, timeout.go, keepalive.go
//	                        the limits on CPU time, statements and unreachable clients
//	audit.go, statement_log.go
//	                        the audit log, and log_statement
//	database.go             the session's database, which another session can drop
//	node_role.go            showing a follower as a standby
//	later_version.go        reporting a later version than PostgreSQL 15
package session
