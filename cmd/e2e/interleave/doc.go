// Package interleave tests that SQL features do not break one another's guarantees. It contains only tests.
//
// Two to four sessions run random transactions with savepoints, on a standalone server (TestStandalone) or on three
// nodes (TestCluster). They mix the statements that can touch a sequence, a key or a worker ID with all ways to
// allocate, as simple queries, prepared statements and DO blocks. Each seed omits many kinds of statements and favors
// a few, so that rare combinations occur.
//
// The sessions and nodes are the production code. They run in the virtual time of testing/synctest, with logs and a
// network in memory. A scheduler lets one session run at a time. It can pause that session at a call of its backend,
// in the middle of a statement, and run other sessions meanwhile (gate_test.go). It also transfers the leadership.
//
// The checks follow the manual:
//   - A value repeats only after a statement that moves the counter back over it, or if it was allocated after an
//     ALTER SEQUENCE or CREATE SEQUENCE that was rolled back (ledger_test.go).
//   - Values that were passed to seqd.advance or seqd.advance_shuffled, skipped by seqd.resume, or loaded into a key
//     are not returned afterward, even in the same transaction. A new key never starts below the key offset, even
//     if it is loaded during the skip.
//   - The copy of a template that is in use continues after its own rows (copies_test.go).
//   - A request ID keeps its value, one range of a shuffled sequence has one secret, and a suspended sequence returns
//     nothing.
//   - After each transaction, every property of every sequence has the value of its last committed write, and no
//     suspension has ended by itself (properties_test.go).
//   - A worker ID has one holder, tokens increase, and no lease disappears (leases_test.go).
//   - No statement fails with an unexpected SQLSTATE, and the sessions never all wait for each other.
//
// In the full form of TestStandalone, every kind of statement must also succeed in some run.
//
// A failure prints the seed and the statements that can have affected the sequence. To repeat it, or to search more
// seeds, run:
//
//	SEQD_SEED=17 SEQD_SCALE=0 go test ./cmd/e2e/interleave -run Standalone
//	SEQD_SCALE=30 go test ./cmd/e2e/interleave -run Cluster
//
// A seed repeats its schedule on a standalone server. On a cluster it usually does, but the timers of hashicorp/raft
// are random.
//
// TestNoCallWaitsForATimer uses the same cluster to show that every kind of call needs only its round trips.
// TestTurnsEndEarly shows when a statement that may call setval stops delaying other sessions.
//
// To add a statement, add a generator to one of the lists in statements_*_test.go. Its effect tells the model what the
// manual promises. Any change of the generators gives all seeds other schedules.
package interleave
