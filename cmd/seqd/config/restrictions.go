package config

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"seqd/cmd/seqd/tools/yamlfile"
)

// restriction is a shared setting that asks a command to do less, or to be more careful. A command that has the flag
// but does not read the setting must not run, because it would do more than the user meant.
type restriction struct {
	setting, flag string
	// harmless reports whether a value can be ignored. If it is nil, no value can.
	harmless func(value string) bool
}

var restrictions = []restriction{
	{"dry-run", "dry-run", isFalse},
	{"check", "check", isFalse},
	{"only", "only", nil},
	{"except", "except", nil},
	{"merge", "merge", nil},
	{"gaps", "gaps", func(value string) bool { return strings.EqualFold(value, "fill") }},
	// A number is meant for "seqd restore" or "seqd cluster recover".
	{"skip", "skip", func(value string) bool { return strings.IndexAny(value, "0123456789") == 0 }},
	{"rights", "print-grants", nil},
}

func isFalse(text string) bool {
	on, ok := parseBool(text)
	return ok && !on
}

// rejectIgnoredRestrictions returns an error if the selected command would ignore one of the restrictions.
func rejectIgnoredRestrictions(ctx *kong.Context, f *file) error {
	// The command has no dry run, but seqd feed obeyed this variable, and ran with the same environment.
	if r, ok := structOf(ctx.Selected()).(*Return); ok && r.PrintGrants == "" {
		if source, value := sharedSetting("dry-run", f); value != "" && !isFalse(value) {
			return fmt.Errorf("this command has no dry run, so nothing was done; to detach the database, remove %s", source)
		}
	}

	flags := ctx.Flags()
	for _, r := range restrictions {
		i := slices.IndexFunc(flags, func(flag *kong.Flag) bool { return flag.Name == r.flag })
		if i < 0 || ownVariable(flags[i]) == variableOf(r.setting) || (serviceDefaults{ctx}).given(r.flag) {
			continue
		}

		// The output of --print-grants is piped into psql, so no other output can replace it.
		if changesNothing(ctx) && r.flag != "print-grants" {
			continue
		}

		source, value := sharedSetting(r.setting, f)
		if value != "" && (r.harmless == nil || !r.harmless(value)) {
			return fmt.Errorf("this command does not read %s, so nothing was done; to apply it, pass --%s or set %s, and otherwise remove it",
				source, r.flag, ownVariable(flags[i]))
		}
	}

	return nil
}

// changesNothing reports whether the flags of the selected command make it read-only.
func changesNothing(ctx *kong.Context) bool {
	switch c := structOf(ctx.Selected()).(type) {
	case *Advance:
		return c.DryRun || c.Check || c.Draft != ""
	case *Doctor:
		return !c.Fix || c.PrintGrants != ""
	case *Recover:
		return !c.Confirmed()
	case *Return:
		return c.PrintGrants != ""
	case *Sync:
		return c.DryRun || c.Check || c.PrintGrants != ""
	}

	return false
}

// sharedSetting returns the value of a shared setting, or "" if it is not set, and says where the value comes from.
func sharedSetting(name string, f *file) (source, value string) {
	if variable := variableOf(name); variableSet(variable) {
		return "the variable " + variable, unquote(os.Getenv(variable))
	}

	var values []string
	if node, ok := f.values[name]; ok && node.Tag != "!!null" {
		for _, element := range yamlfile.Elements(&node) {
			values = append(values, element.Value)
		}
	}

	return "the key " + name + " in the " + f.name, unquote(strings.Join(values, ","))
}
