package config

// The Help methods implement kong.HelpProvider. Their text follows the command's summary in --help and in the
// man pages. The text of serve is also in docs/reference.md.

// Help returns the detailed description of the command.
func (*Serve) Help() string {
	return `A server whose data directory is empty waits until it can join a cluster, or until seqd init or seqd restore has given it one.

SIGTERM or Ctrl-C shuts the server down cleanly. SIGHUP reloads the authentication rules and all certificates.

Sizes and durations take the units of postgresql.conf, such as 64MB, 30s or 5min. A duration without a unit is in seconds (milliseconds for --max-staleness).`
}

// Help returns the detailed description of the command.
func (*Init) Help() string {
	return `The command accepts all flags, variables and configuration keys of "seqd serve". Run it with the server's settings before the server starts, or beside a waiting server, whose settings it then uses. With sudo, it reads the packaged service's /etc/seqd/seqd.yaml. The other nodes join this one.

Never run it to replace lost data, or from a start script, because the sequences of a new cluster start from the beginning.`
}

// Help returns the detailed description of the command.
func (*Run) Help() string {
	return `The command finds the server through DATABASE_URL and libpq's variables, as in "seqd run --init schema.sql -- pytest". The server keeps nothing, and ignores the configuration of "seqd serve".

The exit status is that of the command. It is 125 if the server fails, a .env file cannot be decoded or an address cannot be redirected, 126 if the command cannot be run, and 127 if it is not found.`
}

// Help returns the detailed description of the command.
func (*Cluster) Help() string {
	return `All subcommands take these flags, and all except "recover" connect to a node's cluster port. If the cluster uses TLS, pass the three certificate flags or the node's --config file. With sudo, the command reads them from the packaged service's /etc/seqd/seqd.yaml.`
}

// Help returns the detailed description of the command.
func (*Restore) Help() string {
	return `Stop the old cluster and its clients first. Run the command on one node, beside a waiting server or before the server starts. It uses a waiting server's settings, and returns when that server accepts clients.

The new cluster starts on hold, unless an archive proves that nothing was lost. To end the hold, run "seqd advance ids.yaml --resume" (docs/backup-and-recovery.md#restore-procedure).`
}

// Help returns the detailed description of the command.
func (*Recover) Help() string {
	return `Stop all remaining nodes first, and make sure that the lost nodes cannot come back. Changes that had not reached this node are lost. The new cluster starts on hold. To end the hold, start the node, and run "seqd advance ids.yaml --resume" (docs/backup-and-recovery.md#restore-procedure).`
}

// Help returns the detailed description of the command.
func (*Doctor) Help() string {
	return `Without --fix, the command changes nothing. It exits with status 0 if no problems remain, 1 if there are findings other than advisory notes, and 2 if it cannot examine a database, or has no findings but could not check everything.`
}

// Help returns the detailed description of the command.
func (*Return) Help() string {
	return `Stop seqd feed first, and pass --shard if it fed several databases. Each sequence gets back its MINVALUE and MAXVALUE, and continues after the last block of any database, and after the last ID in its table. If the table has a distant placeholder ID, the sequence ends before it.`
}
