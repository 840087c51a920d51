// Package detach implements seqd return, which makes the sequences that seqd feed has managed ordinary again.
//
// # Stored state
//
// Releases 0.2.0 to 1.1.0 have the command seqd feed. It limits the MINVALUE and MAXVALUE of a PostgreSQL sequence to a
// block of values from a counter, which is a sequence in seqd. Sequences of several databases can share a counter. The
// state is in two places, and this package reads versions 1 and 2 of both:
//
//   - The comment of each fed sequence has a pginspect.Note, with the block and the original bounds.
//   - The schema seqd_feed in seqd has a record of each block; see createTables.
//
// # Invariants
//
// No database has used or been assigned a value after the counter's position. A shard therefore starts after that
// position, and the first shard freezes the counter, so that a database which is still limited to its block cannot
// collide with a shard. Return rejects a counter for which there is evidence that seqd has lost data.
//
// Without shards, a sequence uses every value after its position. Return therefore rejects it unless seqd, or the user
// with a single shard, says that no other database shares the counter (shared.go). If seqd is available, it is recorded
// there as the only shard.
//
// Each sequence is changed in one transaction, after seqd has recorded its shard. An interrupted run can be repeated.
//
// Positions are forward coordinates, in which every sequence counts up; see direction.
package detach
