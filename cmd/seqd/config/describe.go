package config

import (
	"strings"

	"github.com/alecthomas/kong"
)

// Command describes a command, or seqd itself. The man pages, the command reference, shell completion and the
// sample configuration file are generated from it.
type Command struct {
	Name       string // The words after "seqd", such as "cluster status"; "" for seqd itself.
	Help       string
	Arguments  string // The positional arguments as shown in a usage line.
	Details    string // Further paragraphs of help text; an indented paragraph is an example.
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
	Variable    string   // Name of the environment variable.
	Values      []string // The allowed values; nil if the flag is not an enum.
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
		arguments = append(arguments, argument.Summary())
		c.Positional = append(c.Positional, Argument{Name: argument.Name, Help: argument.Help})
	}
	c.Arguments = strings.Join(arguments, " ")
	for _, flag := range node.Flags {
		if flag.Name == "help" || flag.Hidden {
			continue
		}
		f := Flag{Name: flag.Name, Help: flag.Help, Default: flag.Default}
		if flag.Group != nil {
			f.Group = flag.Group.Title
		}
		if !flag.IsBool() {
			f.Placeholder = flag.PlaceHolder
		}
		if flag.IsSlice() && flag.Tag.Sep != -1 {
			f.Placeholder += ",..." // This is how the --help output marks a comma-separated list.
		}
		if len(flag.Envs) > 0 {
			f.Variable = flag.Envs[0]
		}
		if flag.Enum != "" {
			f.Values = flag.EnumSlice()
		}
		c.Flags = append(c.Flags, f)
	}
	for _, child := range node.Children {
		c.Commands = append(c.Commands, describe(child, strings.TrimSpace(name+" "+child.Name)))
	}
	return c
}
