package texts

import (
	"fmt"
	"regexp"
	"strings"

	"seqd/cmd/seqd/config"
)

const referenceHead = `# Command reference

<!-- Generated from the help in cmd/seqd/config. To update it, run: go test ./cmd/packaging/texts -rewrite -->

This page lists every command and flag. ` + "`seqd help COMMAND`" + ` and the man pages show the same text.
`

// Reference returns the content of docs/commands.md.
func Reference(root config.Command) string {
	var b strings.Builder
	b.WriteString(referenceHead + "\n| Command | Description |\n|---|---|\n")
	for _, c := range all(root) {
		fmt.Fprintf(&b, "| [`seqd %s`](#seqd-%s) | %s. |\n", c.Name, strings.ReplaceAll(c.Name, " ", "-"), markdown(brief(c.Help)))
	}
	b.WriteString("\n## Global flags\n\n" + wrap(markdown(precedence), ""))
	referenceTable(&b, root, true)
	for _, c := range root.Commands {
		referenceSection(&b, c, "")
		for _, x := range c.Commands {
			referenceSection(&b, x, c.Name)
		}
	}
	b.WriteString("\n## Exit status\n\n| Status | Meaning |\n|---|---|\n")
	for status, meaning := range exitStatuses {
		fmt.Fprintf(&b, "| %d | %s |\n", status, markdown(meaning))
	}
	return b.String()
}

// referenceSection writes the section of one command. parent is the group that it belongs to, or "".
func referenceSection(b *strings.Builder, c config.Command, parent string) {
	usage := strings.TrimSpace(c.Name + " " + c.Arguments)
	if len(c.Commands) > 0 {
		usage += " <command>"
	}
	if len(c.Flags) > 0 || parent != "" {
		usage += " [flags]"
	}
	fmt.Fprintf(b, "\n## seqd %s\n\n```text\nseqd %s\n```\n\n%s", c.Name, usage, wrap(markdown(c.Help), ""))
	for paragraph := range strings.SplitSeq(c.Details, "\n\n") {
		switch {
		case strings.HasPrefix(paragraph, " "):
			b.WriteString("\n```sh\n")
			for line := range strings.Lines(paragraph) {
				b.WriteString(strings.TrimSpace(line) + "\n")
			}
			b.WriteString("```\n")
		case paragraph != "":
			b.WriteString("\n" + wrap(markdown(paragraph), ""))
		}
	}
	referenceTable(b, c, c.Name == "serve")
	if parent != "" {
		fmt.Fprintf(b, "\nThe command also takes the flags of [`seqd %[1]s`](#seqd-%[1]s).\n", parent)
	}
}

// referenceTable writes the table of a command's arguments and flags. If variables is true, the table
// also shows the environment variable of each flag.
func referenceTable(b *strings.Builder, c config.Command, variables bool) {
	title := "Flag"
	switch {
	case len(c.Positional)+len(c.Flags) == 0:
		return
	case variables:
		title = "Flag and variable"
	case len(c.Flags) == 0:
		title = "Argument"
	case len(c.Positional) > 0:
		title = "Argument or flag"
	}
	fmt.Fprintf(b, "\n| %s | Default | Description |\n|---|---|---|\n", title)
	row := func(name, help string) {
		help, value := splitDefault(help)
		fmt.Fprintf(b, "| %s | %s | %s |\n", name, markdown(value), markdown(help))
	}
	for _, a := range c.Positional {
		row("`<"+a.Name+">`", a.Help)
	}
	for _, f := range c.Flags {
		name := "`" + strings.TrimSpace("--"+f.Name+" "+f.Placeholder) + "`"
		if variables {
			name += "<br>`" + f.Variable + "`"
		}
		row(name, f.Help)
	}
}

// code matches the parts of a help text that are typed literally: flags, environment variables, seqd
// commands, label words, paths and wildcard addresses.
var code = regexp.MustCompile(`--[a-z][a-z-]*(=\w+)?|SEQD_\w+|seqd (cluster status|doctor|feed)\b|audit=blocks|` +
	`\B[~.]?/[\w./-]*\w|\*|\[::\]`)

// markdown converts a help text to Markdown that is safe in a table cell.
func markdown(text string) string {
	return strings.NewReplacer("|", `\|`, "<", "&lt;").Replace(code.ReplaceAllString(text, "`$0`"))
}
