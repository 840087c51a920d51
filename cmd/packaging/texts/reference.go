package texts

import (
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"seqd/cmd/seqd/config"
)

const referenceHead = `# Reference

<!-- Generated from the code and cmd/packaging/texts/*.txt. To update this page, run: go test ./cmd/packaging/texts -rewrite -->

This page lists the [commands and flags](#commands), [metrics](#metrics) and [limits](#limits).

## Commands

`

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

// The following texts are written by hand too.
var (
	//go:embed run.txt
	runRules string
	//go:embed bench.txt
	benchRules string
)

// rules maps a command's name to the rules that follow its flags. They are too long for its help.
var rules = map[string]string{"run": runRules, "bench": benchRules}

// encodings describes how all commands read text files.
const encodings = "\nText files must be UTF-8, or UTF-16 with a byte order mark. An SQL script can also declare another\n" +
	"`client_encoding`. PEM files and libpq's files can also have other bytes, as for psql.\n"

// Metric describes a Prometheus metric. Labels is a comma-separated list.
type Metric struct{ Name, Labels, Help string }

// Reference returns the content of docs/reference.md.
func Reference(root config.Command, metrics []Metric) string {
	var b strings.Builder
	b.WriteString(referenceHead + wrap(markdown(precedence), "") + encodings)

	serve := root.Commands[0]
	referenceSection(&b, serve, config.Command{})

	for _, c := range root.Commands[1:] {
		referenceSection(&b, c, serve)
		for _, x := range c.Commands {
			referenceSection(&b, x, serve)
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

// referenceSection writes the section of one command. It only names the flags that it shares with the command base.
func referenceSection(b *strings.Builder, c, base config.Command) {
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

	var shared []string
	group := ""
	for _, f := range c.Flags {
		name := "`" + f.Usage() + "`"
		if f.HasOwnVariable() {
			name += " (`" + f.Variable + "`)"
		}

		isSame := func(other config.Flag) bool { return other.Name == f.Name && other.Help == f.Help }
		if slices.ContainsFunc(base.Flags, isSame) {
			shared = append(shared, name)
			continue
		}

		if f.Group != group {
			group = f.Group
			fmt.Fprintf(b, "\n**%s**\n\n", strings.TrimSuffix(group, ":"))
		}
		fmt.Fprintf(b, "- %s: %s\n", name, markdown(f.Help))
	}

	if shared != nil {
		if group == "" && c.Flags[0].Group != "" { // No heading has begun the list.
			b.WriteString("\n")
		}
		fmt.Fprintf(b, "- %s: As for [seqd %s](#seqd-%[2]s).\n", strings.Join(shared, ", "), base.Name)
	}

	if text := rules[c.Name]; text != "" {
		b.WriteString("\n" + text)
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
