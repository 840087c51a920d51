// Package texts generates documentation from seqd's flags and their help: the man pages, docs/reference.md, shell
// completion scripts and the sample configuration file.
package texts

import (
	"regexp"
	"strings"

	"seqd/cmd/seqd/config"
)

// File is a generated file.
type File struct{ Name, Text string }

// wrap wraps text to at most 98 columns and starts each line with prefix.
func wrap(text, prefix string) string {
	const columns = 98
	var b strings.Builder
	length := 0
	for word := range strings.FieldsSeq(text) {
		switch {
		case length == 0:
			b.WriteString(prefix)
			length = len(prefix)
		case length+1+len(word) > columns:
			b.WriteString("\n" + prefix)
			length = len(prefix)
		default:
			b.WriteString(" ")
			length++
		}

		b.WriteString(word)
		length += len(word)
	}

	return b.String() + "\n"
}

// defaultNote matches the "(default: 80)" in a help text.
var defaultNote = regexp.MustCompile(` \(default: ([^()]*)\)`)

// splitDefault returns a help text without its "(default: 80)", and the default, which is "" if the text
// has none.
func splitDefault(help string) (rest, value string) {
	m := defaultNote.FindStringSubmatch(help)
	if m == nil {
		return help, ""
	}
	return strings.Replace(help, m[0], "", 1), m[1]
}

// precedence explains the three ways to set a flag.
const precedence = "A flag can also be set by an environment variable (--data-dir is SEQD_DATA_DIR) or by a key in the " +
	"YAML or JSON file that --config names. The command line overrides the environment, which overrides the file. If the name of a " +
	"flag's variable includes the command, as in SEQD_RESTORE_DRY_RUN, the command reads neither the shorter " +
	"variable nor the key. It fails if such a setting, for example SEQD_DRY_RUN, asks it to do less."

// exitStatuses describes each exit status. The index is the status.
var exitStatuses = []string{
	"The command succeeded, or the server shut down cleanly.",
	"The command failed, or the server could not start or stopped because of an error. Standard error gives the reason.",
	"A flag, an environment variable or the configuration file is invalid, and nothing was changed. " +
		"The commands health, advance, doctor and sync have further meanings for 1 and 2, and advance and sync may have changed some sequences.",
}

// brief returns the first sentence or clause of a help text, without the default and the final period.
func brief(help string) string {
	help, _ = splitDefault(help)
	for _, end := range []string{". ", ": ", "; "} {
		help, _, _ = strings.Cut(help, end)
	}
	return strings.TrimSuffix(help, ".")
}

// all returns the runnable commands in the tree rooted at c. It omits groups such as cluster, which need a
// subcommand.
func all(c config.Command) (list []config.Command) {
	for _, below := range c.Commands {
		list = append(list, all(below)...)
	}

	if len(c.Commands) == 0 {
		list = append(list, c)
	}

	return list
}

// flagsOf returns the flags of the named command, including those it inherits from its parents.
func flagsOf(root config.Command, name string) []config.Flag {
	flags := root.Flags
	for c := root; c.Name != name; {
		for _, below := range c.Commands {
			if name == below.Name || strings.HasPrefix(name, below.Name+" ") {
				c = below
				break
			}
		}
		flags = append(flags[:len(flags):len(flags)], c.Flags...)
	}

	return flags
}
