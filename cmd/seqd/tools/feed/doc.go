// Package feed implements seqd feed and seqd return. It keeps IDs unique across several PostgreSQL databases,
// called the targets. To do so, it assigns blocks of values from one seqd, called the source, to the sequences of
// the targets.
//
// A sequence that this package manages is called fed. Its MINVALUE and MAXVALUE limit it to its block of values.
// Inserts therefore do not depend on seqd while the block lasts. When the block is used up, nextval fails instead
// of returning duplicates.
//
// # Terms
//
//   - A member is one sequence of one target.
//   - A counter is a sequence in seqd from which blocks are allocated.
//   - A group is the set of members that share a counter. Their blocks must never overlap.
//   - A member's names are its own name and those of the columns that it fills. Members of different databases that
//     share a name are peers. Peers must never return the same value.
//   - A member's key selects its counter and never changes. All its names become aliases of that counter.
//   - A group's floor is the furthest value that any member has used outside of its own blocks, for example before
//     it was fed. A block is replaced if it still has values at or below the floor.
//   - A forward coordinate is a value converted so that every sequence counts up. See the type direction.
//
// # State
//
// The process stores nothing that matters for correctness, so several feeders can run at once. Each fed sequence
// has a note, which is a pginspect.Note stored as JSON in the sequence's comment. In addition, seqd has a record of
// the latest block of every member. The notes are authoritative: if seqd loses data, the next poll restores the
// records from the notes.
//
// # A poll
//
// A poll reads all targets (target.go) and then seqd (source.go). Without any I/O, it identifies the members
// (member.go), groups them (group.go), looks for overlaps (overlap.go), and decides which ones need a block (plan.go).
// Tasks (task.go) then check those members against their tables (check.go, rows.go), and change them (assign.go,
// schedule.go).
//
// # Operation
//
// The rules that users must follow to avoid duplicates are under "seqd feed" in docs/postgresql-tools.md. All databases
// must be reachable the first time. Later, a database that is down gets its block when it is reachable again. Renaming
// objects and widening keys are safe. Give seqd feed its own database in seqd, and let no other role change the objects
// in it.
//
// A new table has no block until the next poll, so run "seqd feed --once" after a migration. A clone, a restored dump
// or a promoted standby gets its own blocks only if --to names it. Rails' reset_pk_sequence! is unsafe,
// because the table's largest ID may belong to another database's block.
//
// A sequence is left out, even with --only, if it would jump from a value that its table accepts to a first block that
// does not entirely fit the table's constraints. Any other block that does not fit is assigned with a warning, and
// inserts can then fail at once. Create partitions ahead of the highest block of any database.
//
// If seqd or seqd feed is down, each database continues until its block is used up, and inserts then fail with 2200H
// (sequence_generator_limit_exceeded). A block is sized to last a day (--ahead), but an outage may begin when only a
// fifth is left. That can be two minutes for a busy integer key.
//
// An open transaction that has used a sequence delays its next block, and other inserts can then wait up to 20 seconds
// at a time. They fail if the block runs out, as it can during a long transaction. At the defaults, a single 25,000-row
// insert can fail, so set --block to several times your largest batch.
//
// Every poll checks whether two databases could generate the same IDs. If so, it separates their blocks and raises an
// alert, but it cannot prevent duplicates before that poll. Adding a copy of a database reports an overlap once.
//
// A setval outside the block fails. Ignore that error when you restore a dump. To import higher IDs, detach the
// sequence first.
//
// # Detaching a database
//
// To make the sequences ordinary again, stop seqd feed and run seqd return --to DSN. Each sequence gets its original
// bounds back, and continues after the largest ID in its table. If no column uses it, pass --from to skip all assigned
// blocks. To keep IDs unique across two databases afterward, detach both without a pause, adding --from and --shard 1/2
// or --shard 2/2. One then gets the odd IDs, and the other the even ones.
//
// # Writing to both servers during a move
//
// To switch applications one at a time, follow "Cutover with logical replication" in docs/postgresql-tools.md, with
// these changes. TestMove in cmd/e2e/feed runs this procedure.
//
//   - Omit the steps that run seqd sync, except for sequences that seqd feed leaves out.
//   - After you start replication, repeat "seqd feed --once --from SEQD --to OLD --to NEW" until it exits with status
//     0. Then leave it running without --once. Do not write to the new server before that.
//   - Once the existing rows are copied, applications can write to either server. Rows are not replicated back to the
//     old one.
//   - After you drop the subscription, stop seqd feed and run "seqd return --from SEQD --to NEW".
package feed
