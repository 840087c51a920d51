package config

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// The help is helpWidth columns wide. Descriptions start at commandColumn or flagColumn.
const (
	helpWidth     = 80
	commandColumn = 22
	flagColumn    = 30
)

// cutAll removes --all from a request for help, and reports whether it was there. It is not a flag of CLI, because it
// must have neither an environment variable nor a configuration key.
func cutAll(args []string) (rest []string, all bool) {
	if (!slices.Contains(args, "--help") && !slices.Contains(args, "-h")) || isRunWithCommand(args) {
		return args, false
	}
	rest = slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "--all" })
	return rest, len(rest) < len(args)
}

// helpPrinter returns the function that prints the help. Unless all is true, it abridges the server's help.
func helpPrinter(all bool) kong.HelpPrinter {
	return func(_ kong.HelpOptions, ctx *kong.Context) error {
		h := &helpText{}
		switch node := ctx.Selected(); {
		case node != nil:
			h.command(node, is[*Serve](ctx) && !all)
		case all:
			h.overview(ctx.Model.Node)
			h.WriteString("\n")
			h.command(ctx.Model.DefaultCmd, false)
		default:
			h.overview(ctx.Model.Node)
		}

		_, err := io.WriteString(ctx.Stdout, h.String())
		return err
	}
}

// helpText builds the output of --help.
type helpText struct{ strings.Builder }

func (h *helpText) overview(root *kong.Node) {
	h.WriteString("Usage: seqd [<command>] [flags]\n")
	h.paragraphs(root.Help)
	h.commands(root)
	h.paragraphs(`To start a server on 127.0.0.1:5433 with its data in ./seqd-data, run "seqd init" once, and then "seqd". ` +
		`Run "seqd help serve" for its flags, or "seqd help <command>" for those of another command.`)
}

func (h *helpText) commands(parent *kong.Node) {
	title := ""
	for _, child := range parent.Children {
		if section := cmp.Or(child.Tag.Get("section"), "Commands:"); section != title {
			title = section
			fmt.Fprintf(h, "\n%s\n", title)
		}

		leaves := child.Leaves(true)
		if len(leaves) == 0 && !child.Hidden {
			leaves = []*kong.Node{child}
		}

		for _, c := range leaves {
			h.row(c.Path(), firstSentence(c.Help), commandColumn)
		}
	}
}

// command writes the help of one command. The abridged form has only the first sentence about each common flag.
func (h *helpText) command(node *kong.Node, abridged bool) {
	c := describe(node, node.Path())
	if len(c.Commands) > 0 {
		c.Arguments = "<command>"
	}

	usage := strings.TrimSpace(c.Name+" "+c.Arguments) + " [flags]"
	if strings.HasPrefix(c.Arguments, "[-- ") { // Later flags belong to the other program.
		usage = c.Name + " [flags] " + c.Arguments
	}

	fmt.Fprintf(h, "Usage: seqd %s\n", usage)
	h.paragraphs(c.Help)
	if !abridged {
		h.paragraphs(c.Details)
	}
	if len(c.Commands) > 0 {
		h.commands(node)
	}
	if len(c.Positional) > 0 {
		h.WriteString("\nArguments:\n")
	}

	for _, a := range c.Positional {
		h.row("<"+a.Name+">", a.Help, flagColumn)
	}

	for parent := node.Parent; parent != nil && readsConfigFile(node); parent = parent.Parent {
		c.Flags = append(c.Flags, describeFlags(parent.Flags)...)
	}

	h.flags(c.Flags, abridged)
	footer := "A flag can also be set by an environment variable: --config is SEQD_CONFIG."
	if i := slices.IndexFunc(c.Flags, Flag.HasOwnVariable); i >= 0 {
		footer += fmt.Sprintf(" Some variables name the command: --%s is %s.", c.Flags[i].Name, c.Flags[i].Variable)
	}
	if !readsConfigFile(node) {
		footer = "A flag can also be set by the environment variable that follows its description."
	}
	if abridged {
		footer += ` Run "seqd help serve --all" for details and for the rarely needed flags.`
	}

	h.paragraphs(footer)
}

// flags writes the flags under the titles of their groups. The flags of a group must be adjacent.
func (h *helpText) flags(flags []Flag, abridged bool) {
	title := ""
	for i, f := range flags {
		if abridged && f.Rare {
			continue
		}

		group := cmp.Or(f.Group, "Flags:")
		if f.Group == "" && i > 0 && flags[0].Group != "" {
			group = "Other flags:"
		}
		if group != title {
			title = group
			fmt.Fprintf(h, "\n%s\n", title)
		}
		if abridged {
			f.Help = firstSentence(f.Help)
		}
		if f.HasOwnVariable() {
			f.Help += " ($" + f.Variable + ")"
		}

		h.row(f.Usage(), f.Help, flagColumn)
	}
}

func (h *helpText) paragraphs(text string) {
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		if paragraph != "" {
			h.WriteString("\n")
			h.wrap("", paragraph, 0)
		}
	}
}

func (h *helpText) row(name, text string, column int) {
	h.wrap(fmt.Sprintf("%-*s", column, "  "+name+"  "), text, column)
}

// wrap writes line followed by text, and indents the continuation lines.
func (h *helpText) wrap(line, text string, indent int) {
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
		case len(line)+1+len(word) > helpWidth:
			h.WriteString(line + "\n")
			line = strings.Repeat(" ", indent)
		default:
			line += " "
		}

		line += word
	}

	h.WriteString(line + "\n")
}
