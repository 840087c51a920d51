// Package examples runs the code blocks of README.md and docs/*.md, in page order and as written.
//
// Each page has its own directory, shell and network, so it can use the default ports and any loopback address. Other
// directories are read-only. A server runs on 127.0.0.1:5433 until the page starts its own. To run one page:
//
//	go test -v ./cmd/e2e/examples -run 'Test/^tutorial$'
//
// # Blocks
//
// An indented block or an sh block holds shell commands, and an sql block holds statements. They must succeed. In a
// block with the prompts of a shell ("$ ") or psql ("postgres=# "), the other lines must match the output. A text block
// without prompts must match the output of the previous command. In shown output, "…" matches anything.
//
// Servers run in the background. The next command waits until they are ready, except seqd init, which also runs beside
// empty ones. An interactive psql command selects the connection for the SQL that follows it. Blocks between "made by"
// comments are generated, and do not run.
//
// # Notes
//
// The notes for docs/PAGE.md are in testdata/docs/PAGE.txt. The lines before the first selector apply to the whole
// page. A line that starts with white space continues the previous line.
//
//	@ TEXT                  select the one block that contains TEXT; "@ TEXT #2" selects the second of several
//	@ ## HEADING            select all blocks of a section
//	replace: OLD => NEW     replace text, such as a host name
//	before: STEP            run a step before the first selected block
//	after: STEP             run a step after the last selected block
//	tested-by: TEST         another test reads the section and runs it
//	cannot-run: REASON      no test runs it; TestExamples lists these blocks
//	not-an-example: WHAT    it is a diagram, a formula or the like
//	varies: REASON          do not compare the output
//	status: N               also accept this exit status
//	retry: REASON           repeat each command until it succeeds and its output matches
//
// A step is a shell command, in which $REPO is the root of the repository, or one of the following:
//
//	sql STATEMENTS          run statements on the current connection
//	postgres PORT           start PostgreSQL
//	stop [N], crash [N]     send SIGTERM or SIGKILL to the Nth background command, or to all, and wait
//	start N                 run the Nth background command again
//	eventually COMMAND      repeat a command until it succeeds
package examples
