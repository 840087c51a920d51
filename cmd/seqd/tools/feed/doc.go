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
package feed
