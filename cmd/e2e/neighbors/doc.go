// Package neighbors measures what one role's careless work does to the calls of another role. Run it with
// `make bench-more BENCH=Neighbors`, which prints a table of latencies.
package neighbors
