// Package invoices tests the procedure for gapless numbers in docs/keys.md. `make invoices` runs it with 10,000
// invoices.
//
// Worker processes store invoices in a real PostgreSQL and get their numbers from a three-node seqd cluster. The
// workers are killed between and during the steps of the procedure, the leader is killed, and a proxy drops
// responses. At the end, the invoices of each tenant must be numbered exactly 1 to n.
package invoices
