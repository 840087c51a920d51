package main

import (
	"fmt"
	"io"
	"strings"

	"seqd/cmd/seqd/config"
	"seqd/raftfsm/node/recovery"
)

// procedure summarizes the restore procedure of docs/backup-and-recovery.md, with the same numbers and titles. The order
// matters: a setval or RESTART that is repeated later would undo the step that advances a sequence.
const procedure = `
This data is not yet safe for clients. "Restore procedure" in docs/backup-and-recovery.md has the commands for these steps:
  1. Stop the old cluster and its clients. Make sure that lost nodes cannot come back.
  2. Create and start the new cluster. %s
  3. Repeat the lost changes. The data lacks all later DDL and setval calls, and these can move a sequence back.
  4. Advance past the IDs in use. Cover every database that stores them, and the counters per key and in rows.
  5. Resume the sequences. %s
     Run seqd feed once if you use it, with all of its databases. Then start the clients, and take a new backup.
`

// rehearsal follows the procedure if the backup was read from an archive, which is how an operator checks it.
const rehearsal = `
If this was a rehearsal, it has succeeded: the archive is intact. Skip these steps, leave the cluster running, and delete the copy.
`

// procedureFor completes procedure for a new cluster.
func procedureFor(f recovery.Founded) string {
	program, how := "seqd", "its usual options"
	if config.ServiceUserFor(f.DataDir) != "" {
		program, how = "sudo seqd", `"sudo systemctl start seqd"`
	}
	start := fmt.Sprintf("Start this node with %s, and any others with empty data directories.", how)
	if f.Held && f.Merged {
		return "\n" + start + ` Then continue with step 4 under "Replicas differ" in docs/runbook.md, which says what to check.` + "\n"
	}
	if f.Held {
		return fmt.Sprintf(procedure, start, "Call seqd.resume for each one, and then run: SELECT seqd.end_hold();")
	}
	private := fmt.Sprintf(`Without --hold, nextval serves from the estimates at once, so start only this node, on a private port:
       %s --data-dir %s --listen 127.0.0.1:6433 --cluster-listen off`, program, shellWord(f.DataDir))
	return fmt.Sprintf(procedure, private, "Call seqd.resume for each row of seqd.suspended_sequences, and stop the node.\n     "+start)
}

// printFounded reports what a restore or a recovery did, and what the operator must do next.
func printFounded(out io.Writer, f recovery.Founded) error {
	var text strings.Builder
	fmt.Fprintf(&text, "%s now holds node %s, the only member of the new cluster %s\n%s", f.DataDir, f.Node, f.Cluster, f.Summary())
	path, err := f.WriteChecklist()
	if err == nil {
		fmt.Fprintf(&text, "The full checklist is in %s.\n", path)
	} else { // Only warn, because the new data directory is usable without the file.
		fmt.Fprintf(&text, "WARNING: could not write the checklist (%v), so it follows here:\n", err)
		_ = f.PrintChecklist(&text) // Writing to a strings.Builder cannot fail.
	}
	text.WriteString(procedureFor(f))
	_, err = io.WriteString(out, text.String())
	return err
}
