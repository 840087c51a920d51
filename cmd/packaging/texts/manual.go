package texts

import (
	"fmt"
	"strings"

	"seqd/cmd/seqd/config"
)

// Edition says of what release, and of which day, the pages are.
type Edition struct{ Version, Date string }

// Manual returns the manual pages: seqd(1) with the server's flags, and one for each other command,
// such as seqd-cert(1).
func Manual(root config.Command, e Edition) []Made {
	pages := []Made{{"seqd.1", overview(root, e)}}
	for _, c := range root.Commands {
		if c.Name == "serve" || c.Name == "version" {
			continue // in the overview
		}
		name := "seqd-" + c.Name
		p := begin(name, e, c.Help)
		for i, x := range all(c) {
			p.usage(x, i > 0)
		}
		p.section("DESCRIPTION")
		p.text(c.Help)
		p.flags("OPTIONS", flagsOf(root, c.Name))
		for _, x := range c.Commands {
			p.section(strings.ToUpper(x.Name))
			p.text(x.Help)
			p.flags("", x.Flags)
		}
		p.section("SEE ALSO")
		p.references("seqd")
		pages = append(pages, Made{name + ".1", p.String()})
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
	p.text("Without a command it serves until SIGTERM or Ctrl-C, and reads rules for logins and certificates again at SIGHUP.")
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
	p.text("Each option has a variable, which is named at its end. The command line wins over the environment, the environment over the file of --config.")
	p.section("EXIT STATUS")
	p.WriteString(".TP\n0\nClean stop.\n.TP\n1\nCould not start, or stopped by a failure.\n.TP\n2\nAn option, a variable or the file is wrong; nothing was touched.\n")
	p.section("SEE ALSO")
	p.references(see...)
	return p.String()
}

// page is a manual page under way, in the macros of man(7).
type page struct{ strings.Builder }

func begin(name string, e Edition, what string) *page {
	p := &page{}
	fmt.Fprintf(p, ".TH %s 1 %q %q\n.SH NAME\n%s \\- %s\n.SH SYNOPSIS\n", strings.ToUpper(name), e.Date, "seqd "+e.Version,
		roff(name), roff(brief(what)))
	return p
}

func (p *page) section(name string) { fmt.Fprintf(p, ".SH %s\n", roff(name)) }

func (p *page) text(text string) {
	if text != "" {
		fmt.Fprintln(p, line(text))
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
	for _, f := range flags {
		fmt.Fprintf(p, ".TP\n\\fB%s\\fR", roff("--"+f.Name))
		if f.Placeholder != "" {
			fmt.Fprintf(p, "=\\fI%s\\fR", roff(f.Placeholder))
		}
		p.WriteString("\n")
		p.text(f.Help + " (" + f.Variable + ")")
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

// roff writes a text so that it is shown as it is.
func roff(text string) string {
	return strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "…", "...").Replace(text)
}

// line is roff for a text that begins a line, where a full stop would be a macro.
func line(text string) string {
	if text = roff(text); strings.HasPrefix(text, ".") {
		return `\&` + text
	}
	return text
}
