package waiting

import (
	"os"
	"os/exec"
	"strings"

	"seqd/cmd/seqd/config"
	"seqd/protocol/connstring"
	"seqd/protocol/phrase"
	"seqd/raftfsm/node/storage"
)

// Command returns the command line with which the operator runs "init" or "restore" beside the server that has the
// given configuration. It works in any directory.
func Command(c *config.Serve, name string) string {
	words := []string{program(), name, "--data-dir", phrase.ShellPath(storage.Absolute(c.DataDir))}
	switch {
	case c.ExecPrefix != "":
		words[0] = c.ExecPrefix + " seqd" // In the image, this name leads here through the entry point.
	case config.ServiceUserFor(c.DataDir) != "":
		return "sudo " + strings.Join(words, " ") // The command reads the service's file by itself.
	}

	if c.ConfigFile != "" && connstring.HasPassword(c.Archive) { // Settings lacks such a URL.
		words = append(words, "--config", phrase.ShellPath(storage.Absolute(c.ConfigFile)))
		if c.ExecPrefix == "" { // The file may have relative paths.
			words = append([]string{"cd", phrase.ShellPath(storage.Absolute(".")), "&&"}, words...)
		}
	}

	return strings.Join(words, " ")
}

// InitCommand is like Command for seqd init, and includes any step that must come first.
func InitCommand(c *config.Serve) string {
	if c.ExistingCluster {
		return "remove the setting existing-cluster, restart the server, and run " + Command(c, "init")
	}
	return Command(c, "init")
}

// RestoreCommand is like Command for the restore of an archive, but does not rely on a waiting server.
func RestoreCommand(c *config.Serve) string {
	command := Command(c, "restore")
	if _, waits := storage.Waiting(c.DataDir); waits || strings.Contains(command, " --config ") {
		return command
	}
	if connstring.HasPassword(c.Archive) {
		return command + " --archive URL"
	}

	return command + " --archive " + phrase.ShellArgument(c.Archive)
}

// program returns "seqd" if that name leads to this program, and otherwise its path.
func program() string {
	self, err := os.Executable()
	if err != nil {
		return "seqd"
	}

	found, _ := exec.LookPath("seqd")
	a, errA := os.Stat(self)
	b, errB := os.Stat(found)
	if errA != nil || (errB == nil && os.SameFile(a, b)) {
		return "seqd"
	}

	return phrase.ShellPath(self)
}
