package main

import (
	"fmt"
	"io"
	"strings"

	"seqd/cmd/seqd/config"
	"seqd/engine"
	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/node/storage"
)

// This file has the output that follows a restore or a recovery. It says only what applies, and ends with the next
// command.

// outcome holds what decides the operator's next steps.
type outcome struct {
	dataDir string
	// server is the state of the server that was waiting in the data directory, or noServer.
	server        storage.WaitState
	serverArchive string // The archive that this server names, or "".
	oldArchive    string // The archive that the data was attached to, unless that archive was restored; or "".
}

const noServer storage.WaitState = 0

// testCopy precedes steps that would stop production, or drop its archive, for a rehearsal.
const testCopy = "For a test copy, leave production and its archive alone, and follow docs/backup.md#restoring-a-test-copy.\n"

// rehearsal replaces testCopy if the backup was read from an archive, which is how an operator checks it.
const rehearsal = "If this was a rehearsal, it has succeeded: the archive is intact. Leave the cluster and its archive alone, and delete the copy.\n"

// recoverySteps returns the steps after a recovery. The directory can be a copy of production's, with its archive.
func recoverySteps(dataDir, oldArchive string, hasSequences bool) string {
	o := outcome{dataDir: dataDir, oldArchive: oldArchive}
	text := o.withSudo(o.serverSteps() + holdSteps(hasSequences))
	if oldArchive == "" {
		return text
	}
	return testCopy + "Otherwise:\n\n" + text
}

// withSudo adds sudo to the commands in the steps if they need it, because the server has another OS user.
func (o outcome) withSudo(steps string) string {
	sudo := config.Sudo()
	if sudo == "" && config.ServiceUserFor(o.dataDir) != "" {
		sudo = "sudo "
	}
	return strings.NewReplacer("seqd health", sudo+"seqd health", "seqd advance", sudo+"seqd advance").Replace(steps)
}

// serverSteps returns what the operator must do before the new cluster accepts clients.
//
// It advises dropping the table only while the new cluster cannot have begun its own archive there.
func (o outcome) serverSteps() string {
	var text string
	switch {
	case o.oldArchive == "" || o.serverArchive != "":
	case o.server == noServer:
		text = fmt.Sprintf("The old archive does not cover the new cluster, and a restore from it would repeat IDs. Before you start the nodes,\n"+
			"drop the table seqd_archive at %s. Afterward, drop it only if seqd health says so.\n", o.oldArchive)
	default:
		text = fmt.Sprintf("The server has no --archive. The old archive does not cover the new cluster, and a restore from it would repeat IDs,\n"+
			"so drop the table seqd_archive at %s.\n", o.oldArchive)
	}

	switch o.server {
	case noServer:
		how := "its usual options"
		if config.ServiceUserFor(o.dataDir) != "" {
			how = `"sudo systemctl start seqd"`
		}
		return text + "Start this node with " + how + ", and any others with empty data directories.\n"
	case storage.AcceptsClients:
		return text + "The server accepts connections.\n"
	case storage.AwaitsJoins:
		return text + "The server accepts connections, but some nodes have not joined it yet; seqd health on those nodes shows why.\n"
	case storage.AwaitsAnswers:
		return text + "The server accepts no connections until the other nodes in --join have answered. Start them; seqd health shows the details.\n"
	case storage.AwaitsDrop:
		return fmt.Sprintf("The server accepts no connections until the old archive is gone. It may have later data than this file,\n"+
			"which seqd backup --archive can save. Then, in %s, run once:\n"+
			"  DROP TABLE seqd_archive;\n"+
			"The nodes then create a new archive by themselves. Wait until seqd health no longer says \"unavailable\".\n",
			o.serverArchive)
	case storage.AwaitsArchive:
		return fmt.Sprintf("The server accepts no connections until it can read the archive at %s.\n"+
			"Make that reachable. Then seqd health says whether you must drop the table seqd_archive.\n"+
			"To continue without it, restart the nodes without --archive, and drop the table when PostgreSQL is back.\n",
			o.serverArchive)
	case storage.Exited:
		return text + "The server has stopped. Follow the advice in its server log, and start it again.\n"
	}

	return text + "The server is still starting. Wait until seqd health no longer says \"unavailable\".\n"
}

// holdSteps tells the operator how to end the hold. The order matters: a setval or RESTART that is repeated later would
// undo the advance.
func holdSteps(hasSequences bool) string {
	const first = "Keep the old cluster and the clients stopped (" + engine.RestoreProcedure + ").\n" +
		"Repeat any DDL and setval calls that the data lacks. "
	if !hasSequences {
		return first + "If the cluster then has a sequence or a counter in a row,\n" +
			"run \"seqd advance ids.yaml --resume\". If it has neither, end the hold as a superuser:\n" +
			"  SELECT seqd.end_hold();\n"
	}

	return first + "Then advance the sequences past the stored IDs, and end the hold.\n" +
		"The file says where your IDs are stored; \"seqd advance --draft DSN\" prints a first draft.\n" +
		"  seqd advance ids.yaml --resume\n"
}

// printFounded reports what the restore of a file or a recovery did.
func printFounded(out io.Writer, f recovery.Founded) error {
	var text strings.Builder
	fmt.Fprintf(&text, "%s now holds node %s, the only member of the new cluster %s\n%s",
		f.DataDir, f.Node, f.Cluster, f.Summary())

	path, err := f.WriteChecklist()
	if err == nil {
		fmt.Fprintf(&text, "The full checklist is in %s.\n", path)
	} else { // Only warn, because the new data directory is usable without the file.
		fmt.Fprintf(&text, "WARNING: could not write the checklist (%v), so it follows here:\n", err)
		_ = f.PrintChecklist(&text) // Writing to a strings.Builder cannot fail.
	}

	_, err = io.WriteString(out, text.String())
	return err
}
