// Package outage measures how the clients of a sequence with "order=node offline=30s" are affected when nodes are
// killed. `make faults` runs it, and `make faults-offline` runs nothing else.
//
// Each round starts a three-node cluster and clients that call nextval at a steady rate. The clients list all nodes
// in their connection strings, so they move to a surviving node when theirs is killed. One more client opens a new
// connection for every call. A round has three periods: one without a fault, which shows the noise of the machine,
// an outage of the same length, and the recovery after the killed nodes are restarted.
//
// An error on a surviving node, a duplicate or a value out of order fails the test. Latency is only reported.
package outage
