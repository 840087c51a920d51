// Package texts makes what is installed beside the program from its flags and their help: manual
// pages, completion for shells, and a configuration file to begin with.
package texts

import (
	"strings"

	"seqd/cmd/seqd/config"
)

// Made is a text with the name of its file.
type Made struct{ Name, Text string }

// folded returns a text in lines of at most 98 columns, each behind a prefix.
func folded(text, prefix string) string {
	const columns = 98
	var b strings.Builder
	length := 0
	for _, word := range strings.Fields(text) {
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

// brief is the first sentence of a help text, without its full stop.
func brief(help string) string {
	for _, end := range []string{". ", ": ", "; "} {
		help, _, _ = strings.Cut(help, end)
	}
	return strings.TrimSuffix(help, ".")
}

// all returns a command and those below it, but for groups of commands, which can't be typed alone.
func all(c config.Command) (list []config.Command) {
	for _, below := range c.Commands {
		list = append(list, all(below)...)
	}
	if len(c.Commands) == 0 {
		list = append(list, c)
	}
	return list
}

// flagsOf returns the flags of a command that may be typed, those of the commands above it included.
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
