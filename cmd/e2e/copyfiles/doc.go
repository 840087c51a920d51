// Package copyfiles compares COPY on seqd and on PostgreSQL. It loads generated files into both servers, copies the
// rows out again, and compares every message of the two servers.
//
// For a long run, set the number of files and the first seed:
//
//	SEQD_COPY_FILES=100000 SEQD_COPY_SEED=5000 go test -v ./cmd/e2e/copyfiles
package copyfiles
