package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"
)

const (
	startAdvice = `To run the server in the foreground, run "seqd serve". To start the packaged service, run "sudo systemctl start seqd".`
	stopAdvice  = `To stop the server, press Ctrl-C or send it SIGTERM. To stop the packaged service, run "sudo systemctl stop seqd".`
	nodesAdvice = `To list the nodes, run "seqd cluster status". To check whether the server works, run "seqd health".`
)

// foreignCommands holds advice for commands that users know from pg_ctl, systemctl, similar programs and
// older releases.
var foreignCommands = map[string]string{
	"start": startAdvice, "server": startAdvice, "stop": stopAdvice, "shutdown": stopAdvice,
	"status": nodesAdvice, "members": nodesAdvice, "nodes": nodesAdvice,
	"cluster list": nodesAdvice, "cluster members": nodesAdvice, "cluster nodes": nodesAdvice,
	"restart":      `To restart the packaged service, run "sudo systemctl restart seqd". To restart any other server, stop it with SIGTERM and run "seqd serve".`,
	"reload":       `To reload the authentication rules and certificates, send the server SIGHUP.`,
	"feed":         `To keep the IDs of the databases that it has fed unique, run "seqd return --shard" on each of them before its block of IDs runs out (docs/postgresql-tools.md#seqd-return).`,
	"initdb":       `To create a cluster, run "seqd init".`,
	"cluster init": `To create a cluster, run "seqd init".`,
}

// UnknownCommand returns an error with advice if the arguments start with a command that seqd does not have, and nil
// otherwise. Call it only if Parse has rejected the arguments.
func UnknownCommand(args []string) error {
	root, err := Describe()
	if err != nil || len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return nil
	}

	typed, commands := args[0], commandNames(root)
	// Only "cluster" always takes a subcommand. After other commands, the next word can be an ordinary argument.
	if typed == "cluster" && len(args) > 1 && !strings.HasPrefix(args[1], "-") {
		typed += " " + args[1]
	}

	lower := strings.ToLower(typed)
	word := lower[strings.LastIndexByte(lower, ' ')+1:]
	best := ""
	least := max(1, len(word)/3) + 2
	for _, name := range commands {
		if name == typed {
			return nil
		}
		// Also compare the last words, to find a command that was typed with or without "cluster" by mistake.
		last := name[strings.LastIndexByte(name, ' ')+1:]
		if d := min(levenshtein.ComputeDistance(lower, name), levenshtein.ComputeDistance(word, last)); d < least {
			best = name
			least = d
		}
	}

	switch {
	case foreignCommands[lower] != "":
		return fmt.Errorf("unknown command %q. %s", typed, foreignCommands[lower])
	case best != "":
		return fmt.Errorf("unknown command %q. Did you mean \"seqd %s\"?", typed, best)
	}

	return fmt.Errorf("unknown command %q", typed)
}

// UsageHint returns a sentence that names the help for the command in some rejected arguments.
func UsageHint(args []string) string {
	root, _ := Describe() // Without a description, the hint is the general one.
	name := ""
	for _, arg := range args {
		longer := strings.TrimSpace(name + " " + arg)
		if arg == "--" || name == "run" {
			break
		}
		if slices.Contains(commandNames(root), longer) {
			name = longer
		}
	}

	switch {
	case UnknownCommand(args) != nil && name != "cluster":
		return `Run "seqd help" for the commands.`
	case name == "":
		return `Run "seqd help" for the commands, or "seqd help serve" for the server's flags.`
	case name == "cluster":
		return `Run "seqd help cluster" for its commands.`
	case name == "run":
		return `Run "seqd help run" for the flags. A command and its flags follow --, as in: seqd run -- psql -c 'SELECT 1'`
	}

	return `Run "seqd help ` + name + `" for its arguments and flags.`
}

// commandNames returns the names of all commands below c, with the direct subcommands first.
func commandNames(c Command) (names []string) {
	for _, child := range c.Commands {
		names = append(names, child.Name)
	}

	for _, child := range c.Commands {
		names = append(names, commandNames(child)...)
	}

	return names
}
