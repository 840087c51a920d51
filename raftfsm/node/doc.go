// Package node runs one member of a seqd cluster. It connects hashicorp/raft, its on-disk or in-memory stores, the
// state machine, and the allocator that serves values while the node is the leader. It also decides when a leader
// may start serving and when a change may be acknowledged.
//
// Two state machines describe a node: its stage says how far it has started or stopped (stage.go), and its role says
// whether it serves (role.go).
//
// # Packages
//
// The parts that do not need a Node are packages of their own:
//
//	storage     the data directory
//	raftlog     the layers above the stored log
//	transport   Raft's messages
//	serverlog   Raft's log messages
//	founding    which cluster a starting node belongs to
//	health      whether the node can serve, and if not, why
//	disks       slow disks, and the timeouts that depend on them
//	transfer    leadership transfers, and which voters are staying
//	compaction  when to take a snapshot
//	backups     the backups in progress
//	recovery    restore and recovery
//
// # The write path
//
// Raft calls StoreLogs, and each of these layers passes the entries on to the next:
//
//	raftlog.installable  keeps the log consistent with the snapshots
//	raftlog.receipts     records when each entry arrived, for the leader lease
//	raftlog.boundedLog   tracks the size of the log, and caches the newest entries
//	storage.logStore     adds checksums, waits while the disk is full, and lets a leader append in the background
//	storage.tailedLog    creates the tail file when the cluster's format allows it
//	tail.Log             appends to raft.tail and syncs it, which makes the entries durable
//
// Later, tail.Log moves the entries through two more layers to raft-boltdb, which writes and syncs raft.db. An append
// takes that path directly if there is no tail file, or if it does not fit there.
//
//	storage.countedLog   counts and times the syncs
//	storage.guardedLog   counts the transactions, and turns bolt's panics into errors
//
// # Goroutines
//
// The caller of Open sets the fields of Node, and finds the node's cluster (find_cluster.go). Requests run on the goroutines of
// their sessions and connections. The following ones run until the stage stageDown, unless noted. Only the named
// goroutine changes the state in the right column.
//
//	leadershipLoop      starts and stops serving, until stageLeaving     the role; afterward, Close owns it
//	catchUpAtStart      follows the leader until the node has caught up  startup.target
//	logEndOfHold        waits for the end of a hold, if there is one
//	monitorHealth       samples the health, and acts on it               health.latest, stall.hung, the disks' delay
//	probe               probes the leader, and replaces an unfit one     the result in health.probes
//	handleObservations  reports changes of the leader
//	logEvents           logs them
//	risk.watch          checks the data directory, if there is one       health.risk
//	keepOriginal        renews the mark that tells it from a copy
//	recordCommits       records the commit index for the next process    the file of that record
//	compactor.Run       takes snapshots
//
// A node with a cluster port also runs these:
//
//	watchLeader         starts an early election                         election.exited
//	detectRemoval       asks whether the node is still a member
//	detectSuperseded    asks at the start whether a restore has followed
//	announce            reports a new address, until it is recorded
//	keepReady           keeps connections to the other members open
//
// While a leader serves, it runs the tasks that Node.becomeServing lists. Raft's own goroutines call logObserver, the
// callbacks of the transport, and Node.onLogStall, which owns stall.full. The archiver and the checker have
// goroutines too.
//
// # Order of locks
//
// A goroutine may wait only for something that comes later in this list than everything that it holds:
//
//  1. membership.turn
//  2. the leadershipLoop goroutine (see Node.onLeadershipLoop)
//  3. a place in the gate, for which that goroutine waits when it stops serving
//  4. slow.turn
//  5. Raft
//  6. Claim.mu, and then the store's lock for notes; or stall.mu, and then the allocator's locks
//
// Every other mutex is held only briefly, and never during a wait for anything in this list.
package node
