// Package bench tests `seqd bench` and its load driver against seqd, PostgreSQL and stub servers.
package bench
