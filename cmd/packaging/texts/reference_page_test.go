package texts

import (
	_ "embed"
	"fmt"
	"regexp"
	"strings"

	"seqd/cmd/seqd/config"
)

const referenceHead = `# Reference

<!-- Generated from the code and cmd/packaging/texts/*.txt. To update this page, run: go test ./cmd/packaging/texts -rewrite -->

This page lists the [commands](#commands), the [server's settings](#server-settings), the [metrics](#metrics) and the
[limits](#limits).

## Commands

`

const commandsHead = "To see a command's flags, run `seqd help COMMAND`, or read its man page.\n\n" +
	"| Command | Purpose |\n|---|---|\n"

const metricsHead = `
## Metrics

The server exports these metrics on its admin port. Only the leader reports followers and the usage of sequences, and
it selects the nearly exhausted, most used and busiest sequences. Names that start with seqd_advance and
seqd_doctor come from the option --prometheus-file of these commands.

`

// limits is the last section of the reference. It is written by hand, and TestDocumentedLimits in cmd/e2e/memory
// compares its table with a running server.
//
//go:embed limits.txt
var limits string

// The rules of seqd run and seqd bench are written by hand too. They are too long for the commands' help.
var (
	//go:embed run.txt
	runRules string
	//go:embed bench.txt
	benchRules string
)

// encodings describes how all commands read text files.
const encodings = "\nText files must be UTF-8, or UTF-16 with a byte order mark. An SQL script can also declare another\n" +
	"`client_encoding`. PEM files and libpq's files can also have other bytes, as for psql.\n"

// Metric describes a Prometheus metric. Labels is a comma-separated list.
type Metric struct{ Name, Labels, Help string }

// Reference returns the content of docs/reference.md.
func Reference(root config.Command, metrics []Metric) string {
	var b strings.Builder
	b.WriteString(referenceHead + commandsHead)
	for _, c := range all(root) {
		fmt.Fprintf(&b, "| `seqd %s` | %s |\n", c.Name, markdown(c.Help))
	}

	b.WriteString("\n" + wrap(markdown(precedence), "") + encodings)

	b.WriteString("\n### Exit status\n\n")
	for status, meaning := range exitStatuses {
		fmt.Fprintf(&b, "- %d: %s\n", status, markdown(meaning))
	}

	b.WriteString("\n" + runRules + "\n" + benchRules)
	listSettings(&b, root.Commands[0])

	b.WriteString(markdown(metricsHead))
	for _, m := range metrics {
		if m.Labels != "" {
			m.Name += "{" + m.Labels + "}"
		}
		fmt.Fprintf(&b, "- `%s`: %s\n", m.Name, markdown(m.Help))
	}

	return b.String() + "\n" + limits
}

// listSettings writes the section with the flags of seqd serve.
func listSettings(b *strings.Builder, serve config.Command) {
	b.WriteString("\n## Server settings\n")
	for paragraph := range strings.SplitSeq(serve.Details, "\n\n") {
		b.WriteString("\n" + wrap(markdown(paragraph), ""))
	}

	group := ""
	for _, f := range serve.Flags {
		if f.Group != group {
			group = f.Group
			fmt.Fprintf(b, "\n**%s**\n\n", strings.TrimSuffix(group, ":"))
		}
		fmt.Fprintf(b, "- `%s`: %s\n", f.Usage(), markdown(f.Help))
	}
}

// code matches the parts of a help text that are typed literally: flags, environment variables, seqd
// commands, label words, paths and wildcard addresses.
var code = regexp.MustCompile(
	`--[a-z][a-z-]*(=\w+)?|(SEQD|seqd)_\w+|seqd (cluster status|doctor|feed|init|restore)\b|audit=blocks|` +
		`\B[~.]?/[\w./-]*\w|[\w.]*\*\w*|pg=[^"]*`)

// markdown converts a help text to Markdown.
func markdown(text string) string {
	return strings.ReplaceAll(code.ReplaceAllString(text, "`$0`"), "<", "&lt;")
}
