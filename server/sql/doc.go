// Package sql has no code. The packages below it implement SQL, and its test runs their scenario files.
//
// docs/differences.md lists the differences from PostgreSQL 15 that can affect an application, and the scenarios mark
// others with "# differs". The following ones are rare.
//
// # Sequences and queries
//
//   - A prepared statement switches to a temporary sequence that is created later with the same name.
//   - SELECT nextval(name) FROM generate_series(…) resolves a name of type text once for up to 512 rows. A follower
//     fetches that many values at once, also for nextval(name)::text and array_agg(nextval(name)), but fewer with
//     CYCLE, order=node or a rate limit. With most other expressions, such as a cast to integer, and in a cursor from
//     DECLARE, it asks the leader as often as for separate calls.
//   - A setval that moves a sequence forward by up to 1,048,576 values after a nextval is an allocation. A crash can
//     skip further values, and the statistics count the block as allocated.
//   - If another transaction alters a sequence between a nextval and the first write, a higher CACHE or a RESTART
//     further ahead causes no error. If a new sequence has taken over the name or the column, the write fails with
//     40001 unless that sequence's START is after the transaction's values.
//   - Two concurrent CREATE SEQUENCE IF NOT EXISTS both succeed.
//   - REVOKE on a sequence takes effect at the next call, even in an open transaction.
//   - Rows that are equal under ORDER BY can come in another order.
//   - A cursor that moves backward returns stored rows, and never calls nextval again. After two million column values,
//     it can only move forward.
//   - A recursive query whose recursive term lacks a column's domain returns the base type instead of failing.
//   - An immutable function with constant arguments runs once per execution, not when the statement is planned.
//     Its error therefore goes unnoticed if the statement never evaluates the call.
//   - MERGE skips a target row without a source row if another transaction deletes it meanwhile.
//   - An unsupported statement is parsed only far enough to identify it, and PREPARE rejects it at once.
//
// # Tables and types
//
//   - Indexes exist only in memory, and each is built when a query first needs it. They serve equality, ranges,
//     LIKE 'prefix%', min, max and ORDER BY with LIMIT. Queries never use an index that calls a user-defined function.
//   - An oversized index row is accepted if its size comes from jsonb, hstore, a user-defined function or an array in a
//     B-tree, or if PostgreSQL might compress it with pglz or lz4.
//   - A cast to an enum label that the same transaction has added is accepted if no row needs it.
//   - At REPEATABLE READ and SERIALIZABLE, a transaction that converts or fills a column sees the table's newest rows
//     afterward. If another transaction makes that change, and the affected rows were also updated, a reader can get
//     their old values instead of 40001.
//   - If an expression of an index fails for a stored row, queries scan the table.
//   - If an index is not unique, a write succeeds even if its function needs a missing object or privilege.
//     The function of a unique index also finds names in its own schema and in public, if the session's search
//     path lacks them.
//   - The values of parameters do not count when the planner decides whether a partial index applies.
//   - A DEFERRABLE unique constraint makes the second of two transactions wait at its INSERT. In IMMEDIATE mode, it is
//     checked before any AFTER trigger fires.
//   - COPY FROM checks unique constraints for each row, so it can report another error first.
//   - An expression with a subscript, a row constructor or special syntax is stored and shown as written.
//   - A regnamespace constant in a view or a SQL-standard body does not prevent DROP SCHEMA.
//   - CREATE TABLE AS runs the writes of its WITH clause before it creates the table, so their triggers cannot use it.
//   - A stored expression is shown without "pg_catalog." before a built-in function that the search path hides.
//   - RENAME VALUE does not update the expressions of other sessions' temporary tables.
//   - A named NOT NULL constraint is missing from pg_constraint, and dumps omit its name. Catalogs and dumps show a
//     virtual generated column as STORED.
//   - Several grantors of one role membership share one entry. Of the predefined roles of PostgreSQL 16 to 18, only
//     pg_maintain has privileges. GRANT ALL does not include MAINTAIN. Dumps omit that privilege.
//   - The columns ctid and xmin derive from a row number, which changes when the row is updated or rewritten. xmin is
//     rejected where an expression takes it for a transaction ID, but not once a variable, a user-defined function, a
//     row value or a table holds it.
//   - REPLICA IDENTITY is ignored, and so are the operator classes of pg_trgm.
//   - Case conversion lacks ICU's special cases, such as ß to SS.
//   - In a function or another stored definition, a regular expression that is valid only in Go's syntax follows Go's
//     rules throughout, so \b is a word boundary. A new definition can have one only if it is not a constant.
//
// # Functions
//
//   - SQL functions are not inlined, and calls can be nested at most 1,000 levels deep.
//   - An assignment to an array element copies the array. To build a large array, use array_agg.
//   - The extension hstore supports only its constructors, and pg_trgm only show_trgm, similarity and similarity_dist.
//
// # Transactions
//
//   - ROLLBACK TO SAVEPOINT keeps the locks of ALTER SEQUENCE if the transaction had altered a sequence before the
//     savepoint.
//   - A transaction that creates a view fails with 40001 if another one alters the view's table.
//   - At REPEATABLE READ and SERIALIZABLE, using a table can fail with 40001 if another transaction has rewritten it
//     since the snapshot, or has both added or converted a column and changed rows. Where PostgreSQL shows an empty
//     table after a rewrite or TRUNCATE, seqd shows the snapshot's rows if it can.
//   - At those levels, a transaction that rewrites a table cannot use it afterward if another one has changed its rows
//     since the snapshot. It gets 40001, unless it has begun with LOCK TABLE.
//
// # Locales and versions
//
//   - Turkish, Azerbaijani and PG_UNICODE_FAST are rejected even as LC_CTYPE, because they convert case differently.
//   - The collation of a column or a domain does not apply to a function's parameters and variables, including NEW and
//     OLD, or within a unique index that calls a user-defined function.
//   - A few rare forms of the types that are stored as text fail with 0A000, such as a comment in a jsonpath, or a
//     DOCTYPE that has definitions.
//   - The reported version enables only two features. With a later one than 15, seqd accepts the few forms of SQL/JSON
//     that Django sends. From 17 on, one transaction can create an enum, add a label and insert it without a warning.
//   - pg_dump and pg_dumpall treat seqd as PostgreSQL 15, so pg_dumpall fails if a role membership has INHERIT or SET
//     options.
//
// # Views
//
//   - Conditions are never pushed down into a security_barrier view, so they cannot use its tables' indexes.
//   - A view or a SQL-standard function body that reads one field of a table's row type depends on all of its columns.
//   - A view is temporary if a regclass constant in it names a temporary object. Other sessions can drop an object that
//     a temporary view uses.
//   - pg_get_viewdef can print different text with the same meaning.
//
// # System catalogs
//
//   - Columns of the type pg_node_tree contain SQL text, and the type of an index expression is reported as text.
//   - The objects of extensions other than seqd_keys, and the functions of PostgreSQL 16 to 18, are not listed.
//   - The triggers of constraints are missing from pg_depend, and their OIDs can equal those of other triggers.
//   - On the leader, pg_stat_activity lists the followers with negative process IDs.
//   - pg_locks shows no locks for nextval or plain reads, because they take none.
//   - pg_stat_database is local to each node. pg_stat_wal and log positions (pg_lsn) describe the Raft log.
//   - nextval assigns no transaction ID. pg_xact_status knows only the node's transactions since it started, and only
//     back to the oldest of its last 10,000 rollbacks.
//
// # Other differences
//
//   - A deadlock is detected immediately, and reported to the session whose request caused it.
//   - After a leader has crashed, its successor grants no new advisory locks for up to eight seconds, so that their
//     holders can reacquire them.
//   - If a client closes its connection, its running statement is canceled.
//   - EXPLAIN omits filter conditions and sort keys, and shows every table scan as a Seq Scan, even with an index.
//   - EXPLAIN (VERBOSE, FORMAT JSON) lists all null-extended columns under a top-level left join, for Rust's sqlx.
//   - pg_rewrite.ev_action contains only the origin of each column of a user's view, which PostgREST and postgres-meta
//     read.
//   - A WHEN query_canceled handler can catch only the first cancellation of a statement.
//   - Unless a role has the MAINTAIN privilege, LOCK TABLE on sequence_keys or sequence_requests locks only the keys of
//     the sequences that it can update. Other sessions' changes to these keys wait at COMMIT, but nextval never waits.
//   - VACUUM, ANALYZE, REINDEX and CLUSTER do nothing, except that REINDEX, CLUSTER and VACUUM FULL rebuild the indexes
//     that call user-defined functions.
//   - Transaction IDs increase across nodes and restarts: a new ID is higher than every ID that pg_current_xact_id
//     returned to a transaction that has committed a change. In a cluster, a transaction gets its ID when it first asks
//     for it. The ID modulo the number of nodes identifies its node.
//   - A dump cannot express the causes of suspension definition_differs and position_not_loaded, so it shows such a
//     sequence as exhausted. With position_not_loaded, it also announces that any keys are suspended.
//   - With seqd.skip_unsupported, dump mode tolerates only errors caused by an unsupported feature, seqd's sort order,
//     pg_dump's empty search_path, or something that the load has skipped or not yet reached. Any other violated
//     constraint, missing table or failing trigger is an error. Without the setting, it still loads the rows of pg_dump
//     if the function of a check or a generated column needs a search path, or if a check reads rows that come later.
package sql
