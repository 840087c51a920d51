package config

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// A shared setting is a variable or a configuration key that is named after a flag alone, such as SEQD_DRY_RUN or
// dry-run. Users set it for one command, but it reaches every command that reads it.
//
// Invariant: a shared setting never gains a reader. Only the flags in sharedFlags read one, and the server's flags
// whose names are not in that list. Every other flag has no key, and a variable that names its command, such as
// SEQD_RESTORE_DRY_RUN.

// sharedFlags lists, by command, the flags for which a release has offered a shared setting. It never changes. Some of
// these flags also have a variable of their own, in the struct tag "env".
var sharedFlags = map[string]string{
	"serve":           "data-dir socket-dir node-id non-voter cluster-cert cluster-key cluster-ca",
	"health":          "node timeout cluster-cert cluster-key cluster-ca",
	"cluster":         "node timeout cluster-cert cluster-key cluster-ca",
	"cluster status":  "json",
	"cluster join":    "non-voter",
	"cluster recover": "data-dir hold skip yes detach assume-down",
	"backup":          "node timeout cluster-cert cluster-key cluster-ca",
	"restore":         "data-dir node-id hold skip detach",
	"cert":            "dir client cluster-node days bundle install",
	"doctor":          "notes fail-on skip soon scan fix include yes json prometheus prometheus-file widen print-grants",
	"feed":            "from to only except dry-run block ahead every metrics once scan print-grants",
	"return":          "from to only scan shard print-grants",
	"sync":            "from to margin dry-run check only except map max-gap scan wait print-grants",
	"trial":           "port socket-dir",
	"bench": "preset cache clients protocol depth batch session prelog nodes time-limit rounds duration kill own-dir yes " +
		"details json csv benchstat html png svg show compare",
}

// sharedReaders returns sharedFlags by the name of the flag.
func sharedReaders() map[string][]string {
	commands := map[string][]string{}
	for command, flags := range sharedFlags {
		for flag := range strings.FieldsSeq(flags) {
			commands[flag] = append(commands[flag], command)
		}
	}

	return commands
}

// mayShare reports whether a command's flag may read the shared setting that has the given readers.
func mayShare(command string, readers []string) bool {
	return command == "" || slices.Contains(readers, command) || (command == "serve" && readers == nil)
}

// foreignValues recognizes the values of a shared setting that are meant for another command. The map's key is the
// variable of the flag that must ignore them.
var foreignValues = map[string]func(value string) bool{
	"SEQD_SKIP":        areFindingKinds,
	"SEQD_DOCTOR_SKIP": func(value string) bool { return strings.IndexAny(value, "0123456789") == 0 },
	"SEQD_JSON":        func(value string) bool { return !isBoolean(value) },
	"SEQD_BENCH_JSON":  isBoolean,
}

// backupArchiveVariable sets "seqd backup --archive". The command normally runs with the server's environment or
// configuration file, so it ignores the server's archive without a warning.
const backupArchiveVariable = "SEQD_BACKUP_ARCHIVE"

// onlyVariable is the entry of a flag's Tag.Vars that holds its variable, if the flag reads no shared setting.
const onlyVariable = "only_variable"

// ownVariable returns the flag's documented variable. Flag.Envs is not reliable for this, because it omits variables
// that are ignored.
func ownVariable(flag *kong.Flag) string {
	return cmp.Or(flag.Tag.Vars[onlyVariable], flag.Tag.Get("env"), variableOf(flag.Name))
}

// readsShared reports whether the flag reads the shared setting with its name.
func readsShared(flag *kong.Flag) bool { return flag.Tag.Vars[onlyVariable] == "" }

// isForeign reports whether the flag must ignore a value of the shared setting with its name.
func isForeign(flag *kong.Flag, value string) bool {
	foreign := foreignValues[ownVariable(flag)]
	return !readsShared(flag) || (foreign != nil && foreign(unquote(value)))
}

func isBoolean(text string) bool {
	_, ok := parseBool(text)
	return ok
}

// areFindingKinds reports whether text is a value of "seqd doctor --skip".
func areFindingKinds(text string) bool {
	field, _ := reflect.TypeFor[Doctor]().FieldByName("Skip")
	kinds := strings.Split(field.Tag.Get("enum"), ",")
	return !slices.ContainsFunc(strings.Split(text, ","), func(kind string) bool {
		return !slices.Contains(kinds, unquote(kind))
	})
}

// isSetting reports whether a flag can have a variable or a configuration key. The others describe one invocation.
func isSetting(flag *kong.Flag) bool { return flag.Name != "help" && flag.Name != "parent-pid" }

// assignVariables decides which variables each flag reads.
func assignVariables(k *kong.Kong) error {
	readers := sharedReaders()
	for todo := []*kong.Node{k.Model.Node}; len(todo) > 0; todo = append(todo[1:], todo[0].Children...) {
		for _, flag := range todo[0].Flags {
			if !isSetting(flag) {
				continue
			}
			if !mayShare(todo[0].Path(), readers[flag.Name]) {
				flag.Tag.Vars = flag.Tag.Vars.CloneWith(kong.Vars{
					onlyVariable: variableOf(todo[0].Name + "-" + flag.Name),
				})
			}

			own := ownVariable(flag)
			shared := variableOf(flag.Name)
			switch foreign := variableSet(shared) && isForeign(flag, os.Getenv(shared)); {
			case own == shared && foreign:
				flag.Tag.Envs = nil
			case own == shared || foreign || !variableSet(shared):
				flag.Tag.Envs = []string{own}
			default:
				flag.Tag.Envs = []string{own, shared}
			}
		}
	}

	return nil
}

// ignoreOtherCommands keeps kong from parsing the variables of the commands that are not selected, because an invalid
// value would stop the selected one.
func ignoreOtherCommands(ctx *kong.Context) error {
	selected := ctx.Flags()
	if node := ctx.Selected(); node != nil && !readsConfigFile(node) {
		if onCommandLine(ctx, "config") {
			return fmt.Errorf("--config: seqd %s reads no configuration file; pass its flags, or set their variables",
				node.Name)
		}
		selected = node.Flags
	}

	return kong.Visit(ctx.Model.Node, func(node kong.Visitable, next kong.Next) error {
		if flag, ok := node.(*kong.Flag); ok && !slices.Contains(selected, flag) {
			flag.Tag.Envs = nil
		}
		return next(nil)
	})
}

// onCommandLine reports whether the command line itself sets the named flag.
func onCommandLine(ctx *kong.Context, name string) bool {
	return slices.ContainsFunc(ctx.Path, func(p *kong.Path) bool {
		return p.Flag != nil && !p.Resolved && p.Flag.Name == name
	})
}

// overridden reports whether the command line, or a variable that is not shared, sets the flag.
func overridden(ctx *kong.Context, flag *kong.Flag) bool {
	return onCommandLine(ctx, flag.Name) ||
		(ownVariable(flag) != variableOf(flag.Name) && variableSet(ownVariable(flag)))
}

// sharedSettingWarnings returns a warning for each shared variable or configuration key that the selected command
// ignores, and for each shared variable that it uses only as a fallback.
func sharedSettingWarnings(ctx *kong.Context, f *file) (list []Warning) {
	for _, flag := range ctx.Flags() {
		if overridden(ctx, flag) || ownVariable(flag) == backupArchiveVariable {
			continue
		}

		own := ownVariable(flag)
		shared := variableOf(flag.Name)
		hint := "to set it for this command, pass --" + flag.Name
		if own != shared {
			hint += " or set " + own
		}

		switch {
		case variableSet(shared) && isForeign(flag, os.Getenv(shared)):
			list = append(list, Warning{
				"ignoring an environment variable that belongs to another command",
				shared,
				hint,
			})
		case variableSet(shared) && own != shared:
			list = append(list, Warning{
				"using an environment variable that also controls another command",
				shared,
				hint,
			})
		case !variableSet(shared) && f.isForeign(flag):
			list = append(list, Warning{
				"ignoring a configuration key that belongs to another command",
				flag.Name,
				hint,
			})
		}
	}

	return list
}

// rejectSharedDryRun stops "seqd restore" if the shared setting asks for a dry run. Release 0.6.0 obeyed that setting,
// and 0.7.0 ignored it. Either choice would report success for something that the user may not have meant.
func rejectSharedDryRun(ctx *kong.Context, f *file) error {
	flags := ctx.Flags()
	flag := flags[slices.IndexFunc(flags, func(flag *kong.Flag) bool { return flag.Name == "dry-run" })]
	if overridden(ctx, flag) {
		return nil
	}

	setting := "the variable " + variableOf(flag.Name)
	value := os.Getenv(variableOf(flag.Name))
	if !variableSet(variableOf(flag.Name)) {
		setting = "the configuration key " + flag.Name
		value = f.values[flag.Name].Value
	}
	if on, _ := parseBool(unquote(value)); !on {
		return nil
	}

	return fmt.Errorf("%s may be meant for another command, so nothing was done; to only verify the backup, pass --dry-run, "+
		"and to restore it, pass --dry-run=false", setting)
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
