// Package chaos is a black-box check of a three-node cluster under faults. `make chaos` runs it.
//
// A run consists of rounds. Each round creates a database, starts SQL clients on all nodes, injects one
// fault, heals it, reads the final state and checks the recorded history. It then drops the database and
// the history, so the length of a run does not affect its memory use.
//
// Background clients (workload_*.go) run random transactions, some with a statement_timeout or a cancel
// request. Aimed clients (aimed.go) synchronize with the fault, so that it hits sessions that hold a
// lock, wait for a lock or are about to commit.
//
// The checkers (check*.go) are pure functions of a history. They compare only the order of events on the
// clients' clock and never limit a duration, so a slow machine cannot cause a finding. The one exception
// is that a healthy cluster must serve within seqdserver.StartTimeout.
//
// Sequences with the label option "offline" are moved backward, altered and dropped while a node is isolated
// (workload_offline.go). The report counts the values that such nodes returned without a leader. If that number is
// zero, the run says little about the option.
//
// Clients also take blocks with setval, and give values back (workload_blocks.go). A block must overlap no other value,
// unless its statement has received a warning.
//
// The faults named wipe-VICTIM/STEP/FAULT empty a node's data directory, and inject a second fault at one step of its
// rejoin (faults_volumes.go). A round that needs a founder with a long history, or five nodes, starts its own cluster.
//
// The clock faults shift the clock that time-ordered sequences follow, in one process. They need a seqd
// that was built with -tags chaos, as `make chaos` does.
//
// The seed determines the faults and the random choices of each client. It does not determine how the
// processes are scheduled, so a finding may need several runs to appear again.
package chaos
