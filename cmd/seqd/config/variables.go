package config

import (
	"cmp"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// A flag's variable is normally named after the flag alone, so all commands that have the flag share the variable.
// That is correct only if the flag means the same in all of them. Otherwise the "env" struct tag gives the flag a
// variable of its own, such as SEQD_DOCTOR_SKIP. Released scripts use the shared variable, so it remains a fallback.

// foreignValues recognizes the values of a shared variable or configuration key that are meant for another command.
// The map's key is the variable of the flag that must ignore them.
var foreignValues = map[string]func(value string) bool{
	"SEQD_SKIP":        areFindingKinds,
	"SEQD_DOCTOR_SKIP": func(value string) bool { return strings.IndexAny(value, "0123456789") == 0 },
	"SEQD_JSON":        func(value string) bool { return !isBoolean(value) },
	"SEQD_BENCH_JSON":  isBoolean,
	// A setting for seqd feed must not turn a recovery into a preview that exits with status 0.
	"SEQD_RECOVER_DRY_RUN": func(string) bool { return true },
	backupArchiveVariable:  func(string) bool { return true },
}

// backupArchiveVariable sets "seqd backup --archive". The command normally runs with the server's environment or
// configuration file, so it ignores the server's archive without a warning.
const backupArchiveVariable = "SEQD_BACKUP_ARCHIVE"

// ownVariable returns the flag's documented variable. Flag.Envs is not reliable for this, because it omits variables
// that are ignored.
func ownVariable(flag *kong.Flag) string { return cmp.Or(flag.Tag.Get("env"), variableOf(flag.Name)) }

// isForeign reports whether the flag must ignore a value of its shared variable or configuration key.
func isForeign(flag *kong.Flag, value string) bool {
	foreign := foreignValues[ownVariable(flag)]
	return foreign != nil && foreign(unquote(value))
}

func isBoolean(text string) bool {
	_, ok := parseBool(text)
	return ok
}

// areFindingKinds reports whether text is a value of "seqd doctor --skip".
func areFindingKinds(text string) bool {
	field, _ := reflect.TypeFor[Doctor]().FieldByName("Skip")
	kinds := strings.Split(field.Tag.Get("enum"), ",")
	return !slices.ContainsFunc(strings.Split(text, ","), func(kind string) bool { return !slices.Contains(kinds, unquote(kind)) })
}

// assignSharedVariables decides which flags read each shared variable that is set.
func assignSharedVariables(k *kong.Kong) error {
	return kong.Visit(k.Model.Node, func(node kong.Visitable, next kong.Next) error {
		if flag, ok := node.(*kong.Flag); ok && flag.Name != "help" {
			switch shared := variableOf(flag.Name); {
			case !variableSet(shared):
			case isForeign(flag, os.Getenv(shared)):
				flag.Tag.Envs = slices.DeleteFunc(slices.Clone(flag.Tag.Envs), func(name string) bool { return name == shared })
			case !slices.Contains(flag.Tag.Envs, shared):
				flag.Tag.Envs = append(slices.Clone(flag.Tag.Envs), shared)
			}
		}
		return next(nil)
	})
}

// onCommandLine reports whether the command line itself sets the named flag.
func onCommandLine(ctx *kong.Context, name string) bool {
	return slices.ContainsFunc(ctx.Path, func(p *kong.Path) bool { return p.Flag != nil && !p.Resolved && p.Flag.Name == name })
}

// overridden reports whether the command line, or a variable that is not shared, sets the flag.
func overridden(ctx *kong.Context, flag *kong.Flag) bool {
	return onCommandLine(ctx, flag.Name) || ownVariable(flag) != variableOf(flag.Name) && variableSet(ownVariable(flag))
}

// sharedSettingWarnings returns a warning for each shared variable or configuration key that the selected command
// ignores, and for each shared variable that it uses only as a fallback.
func sharedSettingWarnings(ctx *kong.Context, f *file) (list []Warning) {
	for _, flag := range ctx.Flags() {
		if overridden(ctx, flag) || ownVariable(flag) == backupArchiveVariable {
			continue
		}
		own, shared := ownVariable(flag), variableOf(flag.Name)
		hint := "to set it for this command, pass --" + flag.Name
		if own != shared {
			hint += " or set " + own
		}
		switch {
		case variableSet(shared) && isForeign(flag, os.Getenv(shared)):
			list = append(list, Warning{"ignoring an environment variable that belongs to another command", shared, hint})
		case variableSet(shared) && own != shared:
			list = append(list, Warning{"using an environment variable that also controls another command", shared, hint})
		case !variableSet(shared) && f.isForeign(flag):
			list = append(list, Warning{"ignoring a configuration key that belongs to another command", flag.Name, hint})
		}
	}
	return list
}

// renamedFlags maps the old name of each renamed flag to its current name, so that the old name still works in the
// configuration file and as an environment variable. On the command line, old names work through the flag's
// "aliases" struct tag instead. The help does not show old names.
var renamedFlags = map[string]string{"rights": "print-grants"}

// acceptOldVariables makes the command-line parser (kong) accept the old environment variable of each renamed flag.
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
