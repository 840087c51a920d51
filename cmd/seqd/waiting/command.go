package waiting

import (
	"os"
	"os/exec"
	"strings"

	"seqd/cmd/seqd/config"
	"seqd/engine/locale"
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

	if c.ExecPrefix == "" {
		words = append(words, flags(c, name)...)
	}
	if c.ConfigFile != "" && connstring.HasPassword(c.Archive) { // Settings lacks such a URL.
		words = append(words, "--config", phrase.ShellPath(storage.Absolute(c.ConfigFile)))
		if c.ExecPrefix == "" { // The file may have relative paths.
			words = append([]string{"cd", phrase.ShellPath(storage.Absolute(".")), "&&"}, words...)
		}
	}

	return strings.Join(words, " ")
}

// RestoreFile is like Command for the restore of a backup, with the placeholder FILE. A container cannot open the
// operator's files, so it reads the backup from standard input.
func RestoreFile(c *config.Serve) string {
	command := Command(c, "restore")
	if c.ExecPrefix == "" {
		return command + " FILE"
	}
	return strings.Replace(command, " exec ", " exec -i ", 1) + " - <FILE"
}

// flags returns the settings that a command needs if the operator stops the server in order to paste it. Any client can
// see them, so they do not include the archive's URL.
func flags(c *config.Serve, command string) (words []string) {
	add := func(flag, value string) {
		if value != "" {
			words = append(words, "--"+flag, phrase.ShellArgument(value))
		}
	}

	add("node-id", c.NodeID)
	if command != "init" {
		return words
	}

	add("superuser", c.Superuser)
	add("database", c.Database)
	if c.CheckLocale() == nil {
		add("locale", c.Locale)
	} else {
		add("locale", locale.Unicode) // See BeforeInit.
	}
	add("password-file", reusablePasswordFile(c))
	for _, path := range absolute(c.Init) {
		add("init", path)
	}
	if len(c.Init) > 0 { // Only the scripts use these defaults.
		for _, assignment := range c.Set {
			add("set", assignment)
		}
	}

	return words
}

// BeforeInit returns what the operator must do in order to use the command for seqd init, or "".
func BeforeInit(c *config.Serve) string {
	oneTerminal := c.ExecPrefix == "" && config.ServiceUserFor(c.DataDir) == ""
	switch {
	case c.ExistingCluster:
		return "restart this server without existing-cluster"
	case c.CheckLocale() != nil:
		return "restart this server with --locale " + locale.Unicode + ", because seqd does not support its locale"
	case oneTerminal && c.Password != "" && reusablePasswordFile(c) == "":
		return "keep this server running so that it can pass on its password"
	}

	return ""
}

// reusablePasswordFile returns the path of --password-file if another process can read the same password there.
func reusablePasswordFile(c *config.Serve) string {
	if path := storage.Absolute(c.PasswordFile); config.IsReusableFile(path) {
		return path
	}
	return ""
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
