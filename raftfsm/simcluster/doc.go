// Package simcluster tests whole clusters in a simulation. It runs three or five nodes of the production code
// (cluster port, Raft, state machine, allocator, forwarding and leases) in one process, in the virtual time of
// testing/synctest. Only their environment is simulated: the network, the disks, the clocks and the client
// sessions. The package contains only tests.
//
// Each run is derived from a seed, which determines timing and size parameters, and the drift (up to 10%) of the
// clock that each machine uses for leases. The run injects overlapping faults for 5 to 15 s, heals all of them, and
// checks that every node serves every sequence again. The faults are:
//   - partitions of a node, of one link, of one direction, or between two groups
//   - slow links, packet loss and connection resets
//   - a process pause that outlasts the leader lease. In one variant, called a zombie, only Raft is frozen and the
//     node's sessions keep allocating values from memory. This models a pause at the worst possible moment.
//   - a crash during the creation of the cluster
//   - disks that hang, fill up or fail
//   - process and machine crashes, including all nodes at once
//   - clean shutdowns, leadership transfers and snapshots
//   - delayed proposals
//   - a lost volume, after which the node rejoins with its old ID. A second fault hits one step of the rejoin.
//   - a member's address that leads to another member
//   - a single Raft request that is delayed, repeated, reordered or lost, or whose response is
//   - a single write that is slow, or that fails with or without taking effect
//
// As in TCP, packet loss delays bytes instead of dropping them. Very old replies can therefore arrive, and one
// connection can overtake another.
//
// Every Raft message and every write is checked against Raft's rules as it happens, whether or not a violation would
// do harm in that run (see rules_test.go). The rules cover terms and votes, the log, commits, snapshots and changes of
// the members. TestRules validates each of them.
//
// The sessions call nextval with and without CACHE, read positions, call setval in both directions, and run ALTER
// … RESTART, CREATE and DROP. They also read rows, and run transactions that insert, update and delete rows of
// tables with unique and foreign keys, taking the same locks as server/session. After a run, these properties are
// checked:
//   - Values are unique within an epoch, within bounds, and were reserved in the Raft log. With CACHE 1, all
//     operations, including setval and reads, respect real-time order.
//   - Each sequence's history is linearizable according to the checker Porcupine, which knows nothing about epochs.
//     An operation without a result (SQLSTATE 40003, or a crash) may have taken effect at any time or not at all.
//   - No value is returned from a session cache after a change that invalidates the cache was acknowledged.
//   - An entry is applied, and so archived, only when a quorum and the applying node have it on disk.
//   - All nodes apply the same entries and have the same state at the same index. Every snapshot is compared with a
//     replay of the log from the beginning.
//   - setval, ALTER, CREATE and DROP are executed exactly once if acknowledged, never if rejected, and at most once
//     if the result was 40003.
//   - Transactions on rows are atomic, and are applied exactly once if acknowledged and never if rejected. Unique
//     and foreign keys hold, and a read sees every change acknowledged before it.
//   - No two sequences get the same OID.
//   - The number of skipped values stays within the declared budget.
//   - After the last fault, all requests succeed again and all nodes are ready voters within a bounded virtual time.
//
// The checks themselves are tested by make mutants. Each mutant with a line "Also: raftfsm/simcluster" disables one
// safety mechanism, such as the leader lease or the cache leases, and the test that it names must find a violation.
//
// Separate runs use time-ordered sequences, and also set the wall clocks forward and backward by hours. They check
// that no value encodes a future time (see time_order_test.go).
//
// Other runs use sequences with the option "offline". They also move positions backward, change the period and
// replace members, and check that values are returned without a leader but are never stale (see offline_test.go).
//
// In TestComparisons, the sessions take blocks, peek and raise, with turns, swaps and comparisons. All values in blocks
// must be unique across epochs, except those that a peek gives back. TestFaultAtEachStepOfSetval aims a failover, a
// crash and a lost reply at each step of such a statement (see compare_test.go).
//
// TestArchive runs all workloads, and worker IDs, with an archive whose store fails, loses replies, writes late and is
// reverted. Clusters are attached, lost, restored, replaced and started from old disks. Every restore, and replays of
// the store at random moments, must continue after every value returned and contain every change acknowledged. The only
// exception lasts from a revert of the store until the next acknowledged change (see archive_audit_test.go).
//
// TestLeaderSync aims faults at a sync that the leader overlaps with replication, while the cluster shrinks to one
// voter and grows again (see durable_test.go).
//
// The tests in mishaps_test.go concentrate on single requests and writes.
//
// TestRejoin combines every step of a rejoin with every second fault (see volume_test.go).
//
// SEQD_SCALE multiplies the number of seeds of each test, and SEQD_SEED sets the first one. In the quick tier, each
// test runs one seed with 5 s of faults. SIM_VERBOSE=1 adds the nodes' warnings to the history.
//
// A seed cannot be replayed exactly, because synctest schedules goroutines in any order and hashicorp/raft takes
// its election timeouts from Go's global random source. Most failures recur within a few runs of the same seed. A
// failing run also writes its complete history of requests and faults to a file in $SIM_OUT, or in the temporary
// directory.
package simcluster
