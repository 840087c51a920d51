package config

// The Help methods implement kong.HelpProvider. Their text follows the command's summary in --help, in
// the man pages and in docs/commands.md.

// Help returns the detailed description of the command.
func (*Serve) Help() string {
	return `SIGTERM or Ctrl-C shuts the server down cleanly. SIGHUP reloads the authentication rules and the certificates for client connections.

Sizes and durations take the units of postgresql.conf, such as 64MB, 30s or 5min. A duration without a unit is in seconds (milliseconds for --max-staleness).`
}

// Help returns the detailed description of the command.
func (*Cluster) Help() string {
	return `All subcommands except "recover" connect to the cluster port of one node, which forwards the request to the leader if necessary. If the cluster uses TLS, pass --cluster-cert, --cluster-key and --cluster-ca, or the node's --config file. On a machine that runs the packaged service, you can omit these flags and run the command with sudo. It then reads the node address and the certificates from /etc/seqd/seqd.yaml.`
}

// Help returns the detailed description of the command.
func (*Restore) Help() string {
	return `This command is one step of "Restore procedure" in docs/backup.md. Stop all nodes of the old cluster first. The restore advances every sequence by an estimate, because the old cluster kept returning values after the backup. Before you let clients connect, follow the remaining steps, which the command prints.`
}

// Help returns the detailed description of the command.
func (*Recover) Help() string {
	return `This command is one step of "Restore procedure" in docs/backup.md. Stop all remaining nodes first, and make sure that the lost nodes cannot come back. The recovery advances every sequence, to skip values that the lost nodes may have returned. Changes that had not reached this node are lost.`
}

// Help returns the detailed description of the command.
func (*Doctor) Help() string {
	return `Without --fix, the command changes nothing. It exits with status 0 if no problems remain, 1 if there are findings, and 2 if something could not be checked. Each finding has a level: critical, warning or note. To ignore the lower levels in the exit status, use --fail-on.`
}

// Help returns the detailed description of the command.
func (*Feed) Help() string {
	return `The command limits each sequence to a block of values that seqd has allocated to that database alone, and assigns the next block before the current one runs out. Sequences with the same name in different databases therefore never return the same value. Applications need no changes.`
}

// Help returns the detailed description of the command.
func (*Return) Help() string {
	return `Stop seqd feed first. Each sequence gets back the MINVALUE and MAXVALUE that it had before seqd feed changed them. The sequence then continues after the last ID in its table.`
}
