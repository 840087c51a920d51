package config

import (
	"strings"

	"github.com/alecthomas/kong"
)

// renamedFlags maps the old name of a renamed flag to its current name. The old name keeps working as a
// configuration key and as an environment variable. On the command line, it works through the "aliases" struct tag
// of the flag. The help does not show it.
var renamedFlags = map[string]string{"rights": "print-grants"}

// acceptOldVariables makes the command-line parser (kong) accept the old environment variable of each renamed flag.
// It registers such a variable only if it is set, because the help would otherwise always list the old name.
func acceptOldVariables(k *kong.Kong) error {
	return kong.Visit(k.Model.Node, func(node kong.Visitable, next kong.Next) error {
		if flag, ok := node.(*kong.Flag); ok {
			for _, old := range flag.Aliases {
				if name := "SEQD_" + strings.ToUpper(strings.ReplaceAll(old, "-", "_")); variableSet(name) {
					flag.Envs, flag.Tag.Envs = append(flag.Envs, name), append(flag.Tag.Envs, name)
				}
			}
		}
		return next(nil)
	})
}
