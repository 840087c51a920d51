package config

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// Command describes a command, or seqd itself. The man pages, the command reference, shell completion and the
// sample configuration file are generated from it.
type Command struct {
	Name       string // The words after "seqd", such as "cluster status"; "" for seqd itself.
	Help       string
	Arguments  string // The positional arguments as shown in a usage line.
	Details    string // Further paragraphs of help text.
	Positional []Argument
	Flags      []Flag
	Commands   []Command
}

// Argument describes a positional argument.
type Argument struct{ Name, Help string }

// Flag describes a flag, which is also a key of the configuration file.
type Flag struct {
	Name, Help  string
	Group       string
	Placeholder string // Name of the value, such as FILE; "" for a boolean flag.
	Default     string
	Variable    string   // Name of the environment variable; "" if the flag is only for the command line.
	Values      []string // The allowed values; nil if the flag is not an enum.
	Rare        bool     // Whether the help shows the flag only with --all.
}

// Usage returns the flag with its placeholder, such as --data-dir=DIR.
func (f Flag) Usage() string { return strings.TrimSuffix("--"+f.Name+"="+f.Placeholder, "=") }

// HasOwnVariable reports whether the flag's variable is not simply named after the flag.
func (f Flag) HasOwnVariable() bool { return f.Variable != "" && f.Variable != variableOf(f.Name) }

// firstSentence returns the first sentence of a help text.
func firstSentence(help string) string {
	if end := strings.Index(help, ". "); end >= 0 {
		return help[:end+1]
	}
	return help
}

// Describe returns the description of seqd and all its commands.
func Describe() (Command, error) {
	p, err := parser(&CLI{})
	if err != nil {
		return Command{}, err
	}
	return describe(p.Model.Node, ""), nil
}

func describe(node *kong.Node, name string) Command {
	c := Command{Name: name, Help: node.Help, Details: node.Detail}
	var arguments []string
	for _, argument := range node.Positional {
		if argument.Passthrough {
			arguments = append(arguments, "[-- <"+argument.Name+"> ...]")
		} else {
			arguments = append(arguments, argument.Summary())
		}
		c.Positional = append(c.Positional, Argument{Name: argument.Name, Help: argument.Help})
	}

	c.Arguments = strings.Join(arguments, " ")
	c.Flags = describeFlags(node.Flags)
	if node.Parent != nil {
		if _, isInit := structOf(node).(*Init); isInit { // Its details refer to the server for the other flags.
			c.Flags = slices.DeleteFunc(c.Flags, func(f Flag) bool {
				return f.Group != "New cluster:" && !slices.Contains([]string{"data-dir", "node-id", "archive"}, f.Name)
			})
		}
	}
	for _, child := range node.Children {
		c.Commands = append(c.Commands, describe(child, strings.TrimSpace(name+" "+child.Name)))
	}

	return c
}

// describeFlags describes the flags, except for --help and hidden ones.
func describeFlags(flags []*kong.Flag) (list []Flag) {
	for _, flag := range flags {
		if flag.Name == "help" || flag.Hidden {
			continue
		}

		f := Flag{
			Name:     flag.Name,
			Help:     flag.Help,
			Default:  flag.Default,
			Variable: ownVariable(flag),
			Rare:     flag.Tag.Has("rare"),
		}
		if flag.Group != nil {
			f.Group = flag.Group.Title
		}
		if !flag.IsBool() {
			f.Placeholder = flag.PlaceHolder
		}
		if flag.IsSlice() && flag.Tag.Sep != -1 {
			f.Placeholder += ",..." // A comma-separated list.
		}
		if flag.Enum != "" {
			f.Values = flag.EnumSlice()
		}

		list = append(list, f)
	}

	return list
}
