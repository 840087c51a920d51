package sqltest

import "testing"

// ResumeAll is the statement that lets every sequence of a database in seqd continue from its restored position.
const ResumeAll = "SELECT seqd.resume(sequence, skip => 0) FROM seqd.suspended_sequences"

// EndHold lets a restored or recovered seqd serve from its estimates. All its sequences must be in one database.
func EndHold(tb testing.TB, dsn string) {
	tb.Helper()
	Run(tb, dsn, ResumeAll+"; SELECT seqd.end_hold()")
}
