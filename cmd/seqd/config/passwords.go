package config

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"seqd/protocol/connstring"
)

// HidePasswords removes passwords from an error message that may quote the arguments or the environment.
func HidePasswords(text string, args []string) string {
	args = slices.Clone(args)
	for _, variable := range os.Environ() {
		if strings.HasPrefix(variable, "SEQD_") && connstring.HasPassword(variable) {
			args = append(args, "--"+variable)
		}
	}

	return connstring.HideArguments(text, args)
}

// HideArchive returns a copy of a command line without the value of --archive, and without other passwords.
func HideArchive(args []string) []string {
	shown := make([]string, len(args))
	for i, arg := range args {
		switch {
		case strings.HasPrefix(arg, "--archive="):
			shown[i] = "--archive=" + connstring.Hidden
		case i > 0 && args[i-1] == "--archive":
			shown[i] = connstring.Hidden
		default:
			shown[i] = connstring.Hide(arg)
		}
	}

	return shown
}

// splitPassword matches arguments, each followed by a NUL byte, in which the shell has split a password from its
// keyword or into words.
var splitPassword = regexp.MustCompile(`(?i)(^|\x00)(ssl)?password(\x00=|=\x00[^\x00]|=[^\x00\s]*\x00[^\x00=:]+\x00)`)

// rejectMisplacedPasswords rejects a connection string with a password in a setting that takes none. The command would
// otherwise print it as the name of a file, a role or a node.
func rejectMisplacedPasswords(ctx *kong.Context, cli *CLI) error {
	values := slices.Clone(ctx.Selected().Positional)
	for _, f := range ctx.Flags() {
		values = append(values, f.Value)
	}

	for _, v := range values {
		var texts []string
		switch value := v.Target.Interface().(type) {
		case []string:
			texts = value
		default:
			texts = []string{fmt.Sprint(value)}
		}

		switch {
		case v.Flag != nil && (v.Flag.PlaceHolder == "DSN" || v.Name == "archive" || v.Name == "set"):
		case v.Flag == nil && v.Name == "command": // The arguments of seqd run belong to another program.
		case v.Flag != nil && strings.Contains(v.Flag.PlaceHolder, "=") &&
			!strings.Contains(strings.Join(texts, ","), "://"):
			// A pair of names.
		case v.Flag == nil && (v.Name == "database" || (v.Name == "target" && !cli.Bench.Show && !cli.Bench.Compare)):
			if splitPassword.MatchString(strings.Join(texts, "\x00") + "\x00") {
				return fmt.Errorf("%s: a password is split into several arguments; put the whole connection string in quotes",
					v.ShortSummary())
			}
		case connstring.HasPassword(strings.Join(texts, ",")):
			return fmt.Errorf("%s: does not take a connection string (the value is not shown, because it contains a password)",
				v.ShortSummary())
		}
	}

	return nil
}
