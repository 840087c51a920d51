package texts

import (
	"fmt"
	"strings"

	"seqd/cmd/seqd/config"
)

// Edition is the version and date shown in the footer of the man pages.
type Edition struct{ Version, Date string }

// Manual returns the man pages: seqd(1), which has the server's flags, and one page for each other command, such as
// seqd-cert(1).
func Manual(root config.Command, e Edition) []File {
	pages := []File{{"seqd.1", overview(root, e)}}
	for _, c := range root.Commands {
		if c.Name == "serve" || c.Name == "version" {
			continue // These two are described in seqd(1).
		}

		name := "seqd-" + c.Name
		p := begin(name, e, c.Help)
		for i, x := range all(c) {
			p.usage(x, i > 0)
		}

		p.section("DESCRIPTION")
		p.describe(c)
		p.flags("OPTIONS", flagsOf(root, c.Name))

		for _, x := range c.Commands {
			p.section(strings.ToUpper(x.Name))
			p.describe(x)
			p.flags("", x.Flags)
		}

		p.section("SEE ALSO")
		p.references("seqd")
		pages = append(pages, File{name + ".1", p.String()})
	}

	return pages
}

func overview(root config.Command, e Edition) string {
	p := begin("seqd", e, "sequence server that speaks the PostgreSQL protocol")
	server := serve(root)
	server.Name = ""
	p.usage(server, false)
	p.WriteString(".br\n.B seqd\n.I command\n[\\fIoption\\fR ...]\n")
	p.section("DESCRIPTION")
	p.text(root.Help)
	p.text("Without a command, seqd runs the server.")
	p.details(server.Details)
	p.section("COMMANDS")

	see := []string{}
	for _, c := range root.Commands {
		fmt.Fprintf(p, ".TP\n.B %s\n", roff(c.Name))
		p.text(c.Help)
		if c.Name != "serve" && c.Name != "version" {
			see = append(see, "seqd-"+c.Name)
		}
	}

	p.flags("OPTIONS", append(root.Flags[:len(root.Flags):len(root.Flags)], server.Flags...))
	p.section("ENVIRONMENT")
	p.text(precedence)
	p.section("EXIT STATUS")

	for status, meaning := range exitStatuses {
		fmt.Fprintf(p, ".TP\n%d\n", status)
		p.text(meaning)
	}

	p.section("SEE ALSO")
	p.references(see...)
	return p.String()
}

// page builds a man page in the man(7) macro format.
type page struct{ strings.Builder }

func begin(name string, e Edition, what string) *page {
	p := &page{}
	fmt.Fprintf(p, ".TH %s 1 %q %q\n.SH NAME\n%s \\- %s\n.SH SYNOPSIS\n",
		strings.ToUpper(name), e.Date, "seqd "+e.Version, roff(name), roff(brief(what)))
	return p
}

func (p *page) section(name string) { fmt.Fprintf(p, ".SH %s\n", roff(name)) }

func (p *page) text(text string) {
	if text != "" {
		fmt.Fprintln(p, line(text))
	}
}

// describe writes a command's summary, its details and its positional arguments.
func (p *page) describe(c config.Command) {
	p.text(c.Help)
	p.details(c.Details)
	for _, a := range c.Positional {
		fmt.Fprintf(p, ".TP\n.I %s\n", roff(a.Name))
		p.text(a.Help)
	}
}

// details writes paragraphs.
func (p *page) details(text string) {
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		if paragraph != "" {
			fmt.Fprintf(p, ".PP\n%s\n", line(paragraph))
		}
	}
}

func (p *page) usage(c config.Command, another bool) {
	if another {
		p.WriteString(".br\n")
	}

	fmt.Fprintf(p, ".B %s\n[\\fIoption\\fR ...]", roff(strings.TrimSpace("seqd "+c.Name)))
	if c.Arguments != "" {
		p.WriteString(" " + roff(c.Arguments))
	}

	p.WriteString("\n")
}

func (p *page) flags(section string, flags []config.Flag) {
	if section != "" && len(flags) > 0 {
		p.section(section)
	}

	group := ""
	for _, f := range flags {
		if f.Group != group {
			group = f.Group
			fmt.Fprintf(p, ".SS %s\n", roff(strings.TrimSuffix(group, ":")))
		}

		fmt.Fprintf(p, ".TP\n\\fB%s\\fR", roff("--"+f.Name))
		if f.Placeholder != "" {
			fmt.Fprintf(p, "=\\fI%s\\fR", roff(f.Placeholder))
		}

		p.WriteString("\n")
		if f.Variable != "" {
			f.Help += " (" + f.Variable + ")"
		}
		p.text(f.Help)
	}
}

func (p *page) references(names ...string) {
	for i, name := range names {
		comma := ","
		if i == len(names)-1 {
			comma = ""
		}
		fmt.Fprintf(p, ".BR %s (1)%s\n", roff(name), comma)
	}
}

// roff escapes text so that roff displays it literally.
func roff(text string) string {
	return strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "…", "...").Replace(text)
}

// line is like roff, for text at the start of a line, where a period would begin a macro.
func line(text string) string {
	text = roff(text)
	if strings.HasPrefix(text, ".") {
		return `\&` + text
	}
	return text
}
