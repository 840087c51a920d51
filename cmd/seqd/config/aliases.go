package config

import (
	"strings"

	"github.com/alecthomas/kong"
)

// renamedFlags maps the released name of a flag to its current name. The old name keeps working as a
// configuration key, as an environment variable and, through the flag's aliases tag, on the command
// line. The help does not show it.
var renamedFlags = map[string]string{"rights": "print-grants"}

// acceptOldVariables makes kong read the environment variables of renamed flags. It adds only variables
// that are set, because the help lists all variables of a flag.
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
