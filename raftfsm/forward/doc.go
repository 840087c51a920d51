// Package forward lets a session on any node work as if that node were the leader.
//
// A Backend executes each request locally if this node is the serving leader, and forwards it to the leader
// otherwise. A request that finds no leader is retried, and so is a lost one if the table Requests allows it. The
// retries stop when the request is answered, the session cancels it, or its time is up (see retry.go). A Server
// answers forwarded requests on the leader.
//
// To follow a nextval call, start at Sequence.StartBlock. Three mechanisms are shared by all kinds of request that need
// them: Backend.retry resends requests, sendBatches sends the batches of a gather.Queue, and nodeCache holds prefetched
// values.
//
// # Terms
//
//   - A gateway is the server process of a node that forwards requests. Its random ID changes on every restart.
//   - An owner is the number that identifies a session, for example as the holder of a lock.
//   - A fetch is the block of up to CACHE values that one nextval call takes from a sequence.
//   - An epoch is the log index of the last command that set a sequence's position, such as setval.
//
// # Invariants
//
//   - A node requests values only for nextval calls that are already waiting. It discards values that arrive for a
//     canceled call. Prefetching would break the order of values: a prefetched value could be returned after
//     another node has returned a later one. Sequences with order=node give up this ordering guarantee (see
//     nodeCache).
//   - A request for values may be delayed so that more sessions can join it. It may also cover all nextval calls in
//     a client's pipeline. Both are safe, because every call began before the request was sent.
//   - nextval can be retried freely, because a lost value is only a gap. A command such as setval or a commit must
//     be executed at most once, so all of its retries carry the same request ID. If the outcome of a command cannot
//     be determined in time, the client gets 40003 (statement_completion_unknown).
//   - A batch of requests from several sessions never waits for a lock. Otherwise it could block the lock holder,
//     whose own request may be in the next batch.
//   - Sessions use the catalog and their cached values only while the node is known to be up to date. This check
//     costs only a few requests to the leader per second (see cache_lease.go).
//     A sequence with the label option "offline" is the exception: its cached values need only the offline lease
//     (see offline.go).
//   - Locks exist only in the leader's memory and can be lost. Every request for a change therefore lists the
//     session's locks. The request fails with 40001 (serialization_failure) unless the session has held all of them
//     without interruption.
//   - A session's change is applied on its own node before the change is acknowledged (read-your-writes). Keyed
//     allocations are the exception: Backend.Counters catches up with the leader instead.
//
// # A session's context
//
// The ctx that a session passes in is reused for its next statement, and its Done method flushes the client's socket.
// Use it only on the calling goroutine, and never derive a cancelable context from it, as context.WithTimeout and
// net.Dialer do. Derive from the context of the Backend or the route instead, and select on both. Only tests with real
// sessions detect a violation (see package server/session/interrupt).
//
// # Large transactions
//
// A large transaction is applied in the background. If it changes only keys, later commits such as leases overtake it
// too, and only the readers of those keys wait (raftfsm.TestCommitsOvertakeKeys). The leader postpones the keyed calls
// on its sequences, because one of them would hold up a whole batch (forward.TestPostponedCallsWaitOutsideTheBatch).
package forward
