// Package catalogbench compares the CPU time of catalog queries on seqd and PostgreSQL. The queries are those that ORMs
// and migration tools send. To run the comparison, use make bench-more or:
//
//	go test -bench . -benchtime 1x ./cmd/e2e/catalogbench
//
// BENCH_TABLES sets the schema sizes (default: 100,1000,10000). BENCH_QUERIES is a regular expression that selects
// queries by client and name.
package catalogbench
