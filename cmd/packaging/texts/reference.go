package texts

import (
	_ "embed"
	"fmt"
	"regexp"
	"strings"

	"seqd/cmd/seqd/config"
)

const referenceHead = `# Reference

<!-- Generated from the code and cmd/packaging/texts/limits.txt. To update this page, run: go test ./cmd/packaging/texts -rewrite -->

This page lists the [commands and flags](#commands), [metrics](#metrics) and [limits](#limits).

## Commands

`

const metricsHead = `
## Metrics

The server exports these metrics on its admin port. Only the leader reports followers and the usage of sequences, and
it selects the nearly exhausted, most used and busiest sequences. Names that start with seqd_feed come from
seqd feed --metrics. Those with seqd_advance and seqd_doctor come from the option --prometheus-file of these commands.

`

// limits is the last section of the reference. It is written by hand, and TestDocumentedLimits in cmd/e2e/memory
// compares its table with a running server.
//
//go:embed limits.txt
var limits string

// Metric describes a Prometheus metric. Labels is a comma-separated list.
type Metric struct{ Name, Labels, Help string }

// Reference returns the content of docs/reference.md.
func Reference(root config.Command, metrics []Metric) string {
	var b strings.Builder
	b.WriteString(referenceHead + wrap(markdown(precedence), ""))

	for _, c := range root.Commands {
		referenceSection(&b, c)
		for _, x := range c.Commands {
			referenceSection(&b, x)
		}
	}

	b.WriteString("\n### Exit status\n\n")
	for status, meaning := range exitStatuses {
		fmt.Fprintf(&b, "- %d: %s\n", status, markdown(meaning))
	}

	b.WriteString(markdown(metricsHead))
	for _, m := range metrics {
		if m.Labels != "" {
			m.Name += "{" + m.Labels + "}"
		}
		fmt.Fprintf(&b, "- `%s`: %s\n", m.Name, markdown(m.Help))
	}

	return b.String() + "\n" + limits
}

// referenceSection writes the section of one command.
func referenceSection(b *strings.Builder, c config.Command) {
	fmt.Fprintf(b, "\n### seqd %s\n", c.Name)
	for paragraph := range strings.SplitSeq(c.Help+" "+c.Details, "\n\n") {
		b.WriteString("\n" + wrap(markdown(paragraph), ""))
	}

	if len(c.Positional) > 0 || (len(c.Flags) > 0 && c.Flags[0].Group == "") {
		b.WriteString("\n")
	}

	for _, a := range c.Positional {
		fmt.Fprintf(b, "- `<%s>`: %s\n", a.Name, markdown(a.Help))
	}

	group := ""
	for _, f := range c.Flags {
		if f.Group != group {
			group = f.Group
			fmt.Fprintf(b, "\n**%s**\n\n", strings.TrimSuffix(group, ":"))
		}

		variable := ""
		if f.HasOwnVariable() {
			variable = " (`" + f.Variable + "`)"
		}

		fmt.Fprintf(b, "- `%s`%s: %s\n", f.Usage(), variable, markdown(f.Help))
	}
}

// code matches the parts of a help text that are typed literally: flags, environment variables, seqd
// commands, label words, paths and wildcard addresses.
var code = regexp.MustCompile(
	`--[a-z][a-z-]*(=\w+)?|(SEQD|seqd)_\w+|seqd (cluster status|doctor|feed)\b|audit=blocks|` +
		`\B[~.]?/[\w./-]*\w|[\w.]*\*\w*|pg=[^"]*`)

// markdown converts a help text to Markdown.
func markdown(text string) string {
	return strings.ReplaceAll(code.ReplaceAllString(text, "`$0`"), "<", "&lt;")
}
