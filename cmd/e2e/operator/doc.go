// Package operator checks that no ordinary step of an operator makes seqd return a duplicate. Package chaos checks the
// allocator under faults. This test checks what surrounds it: dumps, restores, recovery, seqd advance, seqd sync,
// templates, changes of options, and nodes that restart or lose their data.
//
// # Worlds and steps
//
// A world is a three-node cluster with up to three databases. A database has one sequence of each kind. The operator
// takes every step once, in an order and with details that the world's seed decides. After each step, and often in
// the middle of one, the application gets IDs from random nodes. The application does not run while a command does.
//
// A world ends after its last step, or when its state is no longer known. The next one has the next seed and starts
// from nothing, so memory and disk use do not grow with the length of the run.
//
// # The rule
//
// Each sequence has a lineage: the IDs that it must never return again. A copy inherits the lineage as it was when the
// data was read, and a schema without data starts with an empty one. A restored or recovered cluster keeps all
// lineages. A repeated request ID and a rolled-back ALTER SEQUENCE ask for repetition, and get it. Package history
// does not fit here, because it checks one sequence that is never copied.
//
// Instead of an ID, the application may get the error 55000 with a hint, but only from a sequence that may lack a part
// of its data. A sequence that is undisturbed, completely restored or resumed must serve. The test also fails if a
// step never ran or a kind of sequence never served.
//
// During a hold, no sequence may serve until seqd advance or the operator has resumed it, not even after the manual's
// statements for a test copy. That command must doubt the sequences of which it reads no ID, and no other without a
// cause. The operator then runs the statements that it prints. With --check, it must report no sequence of a healthy
// cluster, and must report the keys that a restore has lost. Nodes that wait during a restore are not restarted.
//
// # Mistakes
//
// The operator sets no option for safety, and makes mistakes that seqd must render harmless. Nodes start empty without
// --join, before the restore, or without the right archive. The command seqd init runs on a node with data, on a node
// that should have rejoined, or on all nodes. Nodes start from a file backup, and an old restore command runs again. In
// each case, either the command must fail, or the nodes must say why they wait. The correct procedure must then work.
//
// # With an archive
//
// In TestOperatorWithArchive, the cluster has an archive in PostgreSQL, and the steps lose or revert its disks while
// clients keep calling every node. The operator only empties the directories and runs the command that seqd health
// shows, with --complete if PostgreSQL has only restarted. PostgreSQL has an asynchronous standby, which the steps
// promote after a crash, for a switchover or for a drill. The old primary boots again, pg_upgrade runs, and the URL
// changes. No ID may repeat, no counter may have a gap, and nothing may be suspended. The seed selects the margin,
// whether the archive is attached later, and whether the server is standalone.
//
// With ENDPOINT, the URL names only HAProxy or PgBouncer, which follows the primary a little late. Further steps then
// move that address while the old primary still accepts writes, or has become a standby.
//
// No repeat is excused. Instead, the steps avoid the remaining risks in docs/archive.md. They let the cluster repair a
// reverted archive before it loses its disks. Unless the margin is 0, they also let it write to the archive after its
// disks have been copied, and let the third node receive later heartbeats before two are reverted.
//
// # Disasters
//
// TestDisasters checks the messages that lead out of a disaster. Each of its worlds suffers one: every node keeps
// running, reboots, lags, is reverted, gets its files from a backup or is lost, and the archive's PostgreSQL restarts,
// stays down, is reverted or fails over. Sometimes the cluster is detached in haste. A node that has lost its data
// either boots at once or stays down. The operator then does only what seqd health and the commands print, and what the
// manual's table of sources says, while most clients ignore the order to stop. Every world must end healthy. An ID may
// repeat only under an exception of the manual for reverted nodes (plan.exception), and never after the operator has
// begun the restore procedure.
//
// # Running the test
//
//	SEQD_BIN       the binary to test
//	SEQD_SEED      the seed of the first world (default: 1)
//	SEQD_SCALE     how many minutes to run; the first world always takes all its steps (default: 0, one short world)
//	STEPS          a regular expression that selects steps (default: all)
//	ENDPOINT       haproxy, pgbouncer (in session mode) or pgbouncer-transaction (default: direct connections)
//	OPERATOR_PORT  the first port to use; each test needs 14 (default: any free ones)
//
// For a violation, the test prints the seed and a shell script with the commands that led to it, and continues. The
// script opens a new session for each statement, whereas the test keeps its sessions. If the script runs seqd sync or
// seqd advance, it needs an empty PostgreSQL server at the address that it names. It omits the concurrent clients.
//
// # Files
//
//	operator_test.go     settings, and the loop over worlds
//	kinds_test.go        the kinds of sequences, and the application's schema
//	lineage_test.go      the IDs that a sequence must not repeat
//	exceptions_test.go   the loads after which seqd cannot prevent a repeat
//	application_test.go  getting IDs, and judging the answers
//	steps_*test.go       the list of steps, and the steps by subject
//	repair_test.go       seqd sync and seqd.resume
//	advance_test.go      seqd advance and its file
//	doubts_test.go       the statements that seqd advance prints
//	archive_test.go      attaching, outages of PostgreSQL, and the restore procedure
//	endpoint_test.go     HAProxy and PgBouncer in front of the archive
//	load_test.go         concurrent clients, and counters without gaps
//	disaster_*test.go    the disasters, their clients, and the operator who obeys
//	world_test.go        databases and their lineages
//	nodes_test.go        starting and stopping nodes
//	commands_test.go     running programs and statements
//	script_test.go       the record of commands
//	report_test.go       violations and counts
package operator
