// Package outage measures what clients see when nodes fail. `make faults` runs both of its tests.
//
// # The programs of the manual
//
// TestClientFaults (`make faults-clients`) injects each fault into the leader and into a follower of a new three-node
// cluster. Meanwhile, the programs of docs/applications.md and the column default of docs/postgresql-tools.md allocate
// IDs, both directly and through the proxies of docs/clusters.md. All of them start on the node that is going to fail.
// The test takes their code from the manual and the directory examples,
// and changes only the addresses and the sizes of the caches, which would otherwise hide the pause. A driver in
// testdata calls each program 20 times per second.
//
// Every program must get IDs again, no ID may repeat, every health signal must agree with what a client sees, and
// Prometheus must raise the right alert. make check runs two rows at a slower pace, sends only the Go programs through
// the proxies, ignores how long the pauses are, and does not repair the node.
//
// # Offline sequences
//
// TestOfflineFaults (`make faults-offline`) kills nodes while clients use a sequence with "order=node offline=30s".
//
// Each round starts a three-node cluster and clients that call nextval at a steady rate. The clients list all nodes
// in their connection strings, so they move to a surviving node when theirs is killed. One more client opens a new
// connection for every call. A round has three periods: one without a fault, which shows the noise of the machine,
// an outage of the same length, and the recovery after the killed nodes are restarted.
//
// An error on a surviving node, a duplicate or a value out of order fails the test. Latency is only reported.
package outage
