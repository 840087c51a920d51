// Package copyfiles compares COPY on seqd and on PostgreSQL. It loads generated files into both servers, copies the
// rows out again, and compares every message of the two servers.
//
// Each file has its own seed. To compare 100,000 files with PostgreSQL 15, starting at seed 5000, run:
//
//	SEQD_SEED=5000 SEQD_SCALE=200 go test -v ./cmd/e2e/copyfiles -run Postgres15
package copyfiles
