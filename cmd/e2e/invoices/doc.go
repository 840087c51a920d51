// Package invoices tests the programs for gapless numbers, examples/go/invoices.go and examples/python/invoices.py.
// `make invoices` runs it with 10,000 invoices.
//
// The programs store invoices in a real PostgreSQL and get their numbers from a three-node seqd cluster. The test
// changes only their time limit and their addresses, which lead to proxies. The proxies see which step of
// docs/gapless.md a worker has reached, kill the worker or the leader there, and drop responses. At the end, the
// invoices of each key must be numbered exactly 1 to n.
//
// A second test holds the programs back during a restore, and repairs the numbering as the manual says.
package invoices
