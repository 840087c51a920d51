package config

import "github.com/alecthomas/kong"

// renamedFlags maps the old name of each renamed flag to its current name, so that the old name still works in the
// configuration file and as an environment variable. On the command line, old names work through the flag's
// "aliases" struct tag instead. The help does not show old names.
var renamedFlags = map[string]string{"rights": "print-grants"}

// acceptOldVariables makes the command-line parser (kong) accept the old environment variable of each renamed flag.
// The help lists every variable that kong knows. To keep old names out of it, a variable is registered only if it
// is set.
func acceptOldVariables(k *kong.Kong) error {
	return kong.Visit(k.Model.Node, func(node kong.Visitable, next kong.Next) error {
		if flag, ok := node.(*kong.Flag); ok {
			for _, old := range flag.Aliases {
				if name := variableOf(old); variableSet(name) {
					flag.Envs, flag.Tag.Envs = append(flag.Envs, name), append(flag.Tag.Envs, name)
				}
			}
		}
		return next(nil)
	})
}
