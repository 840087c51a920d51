// Package initdb tests how a data directory gets a cluster: seqd init with its flags, the server that waits for it, and
// the mistakes and copies that must not lead to a second cluster.
package initdb
