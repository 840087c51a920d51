package config

import (
	"os"
	"os/user"
	"path/filepath"
	"strings"

	"seqd/protocol/phrase"
)

// Sudo returns the prefix with which the user has started this program, such as "sudo ", or "". A command that the
// program suggests needs the same prefix. In a shell that sudo has started, there is none, because another sudo would
// drop the shell's variables.
func Sudo() string {
	program, _, _ := strings.Cut(os.Getenv("SUDO_COMMAND"), " ")
	if filepath.Base(program) != filepath.Base(os.Args[0]) {
		return ""
	}
	if me, err := user.Current(); err == nil && me.Uid != "0" {
		return "sudo -u " + phrase.ShellArgument(me.Username) + " "
	}

	return "sudo "
}
