// Package budget limits how much of a node's shared resources sessions can use: memory and CPU time (TimeSlice).
//
// Memory is counted at three levels. An Account holds the memory of one statement. A SessionAccount holds the
// accounts of a session's statements and everything else that the session keeps alive. The Node holds all sessions.
// When the node is short of memory, it sheds (cancels or terminates) the largest consumer (shed.go). A backstop on
// the measured heap covers memory that no account tracks (heap.go).
//
// # The budget of a node
//
// The default limits are chosen so that a node with 1 GiB keeps running if it reaches all of them at once. Package
// daemon computes them, and its tests check these figures:
//
//	Rows (--table-memory)                    fixed                      64 MiB
//	Object definitions (--catalog-memory)    1/8                       128 MiB
//	Keys and requests (--key-memory)         1/8, at most 1 GiB        128 MiB
//	Reserves (package fairshare)             1/8 of the three above     40 MiB
//	Audit records beside a full catalog      1/16 of definitions         8 MiB
//	Stored data, total                                                 368 MiB
//	State of sequences, with its reserve     as for definitions        138 MiB
//	Sessions (--query-memory) and the rest   67% minus the last two    184 MiB
//	Garbage between collections              90% minus all above       230 MiB
//	Code, kernel buffers, page cache         10%                       103 MiB
//
// The state of sequences consists of their handles and positions in each database, their statistics and the exhaustion
// monitor's list (see engine.SequenceStateBytes). It has a limit of its own, which equals --catalog-memory.
//
// The rest means indexes, uncommitted rows and Raft's buffers. Sessions and indexes can each use at most a quarter of
// the memory. Below 384 MiB, sessions get 96 MiB or three eighths of the memory, whichever is smaller. If the
// other limits leave less than that, the backstop lowers the limit for sessions, and discards indexes.
//
// A follower that loads a snapshot holds its stored data twice, so the server warns if two copies and the state
// of sequences can exceed 90% of the memory. With --ephemeral, the Raft log and a snapshot are in memory too, so the
// shares of definitions, sequences and keys are halved. A GOMEMLIMIT below 90% of the memory lowers all shares.
//
// # What is charged
//
// A statement is charged, before it allocates, for large values and for the rows that it sorts, joins or groups. Rows
// that are streamed to the client are free. An array costs 24 bytes per element plus the full size of each element,
// even a repeated one. Accessing the parts of a JSON document costs about 110 bytes per value.
//
// A session is also charged for:
//
//   - prepared statements, cached plans, portals with their parameters, and cursors
//   - locks, savepoints, deferred constraint checks, notifications, LISTEN channels and settings
//   - uncommitted catalog changes (about 1 KiB per new sequence), and the definitions of temporary objects
//   - indexes on temporary tables and uncommitted rows, as far as they exceed twice the size of those rows
//   - evicted indexes and replaced row versions that its transaction or cursors still use
//   - large messages while they are received, and large rows while they are sent
//
// Sessions that read the same large row share its strings, and each pays only for its copies (shared.go). The state
// of currval, about 200 bytes per sequence, is counted only by the backstop.
//
// # Shortage
//
// A session that needs memory waits up to five seconds for the victim to release it. A commit is never interrupted,
// so 53200 (out_of_memory) always means that the transaction did not commit.
//
// The backstop keeps the live heap within 67% of the memory by lowering the limit for all sessions, but not below
// 16 MiB. If less than 6% is left for sessions, it also discards caches, and terminates transactions that hold an old
// catalog and sessions with much currval state. If the live heap reaches 73% and still grows, it cancels the
// statements that have computed the longest, and then terminates the oldest transactions.
package budget
