package config

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"seqd/protocol/phrase"
)

// Warning describes a setting that is valid, but probably does not do what the user intended. Such a setting is not
// an error, because it must not stop a server from starting.
type Warning struct {
	Message string // A constant phrase, for use as a log message.
	Setting string // The variable, key or flag. It never includes the value, which may be a secret.
	Hint    string
}

// String formats the warning for a terminal.
func (w Warning) String() string { return fmt.Sprintf("%s: %q; %s", w.Message, w.Setting, w.Hint) }

// Warn writes the warnings to w. For the server, they have the format of the server log.
func (c *CLI) Warn(command any, w io.Writer) {
	for _, warning := range c.Warnings {
		if serve, ok := command.(*Serve); ok {
			slog.New(serve.LogHandler(w)).Warn(warning.Message, "setting", warning.Setting, "hint", warning.Hint)
		} else {
			fmt.Fprintf(w, "seqd: warning: %s\n", warning)
		}
	}
}

// warnings returns the warnings about the settings of the selected command.
//
// Only the server and seqd init warn about everything that they ignore. The other commands often run in an
// application's environment or with the server's configuration file, so they warn only about a misspelling of their own
// variables.
func warnings(ctx *kong.Context, f *file) []Warning {
	own := flagsOf(ctx.Flags())
	all := allFlags(ctx.Model)
	server := serverFlags(ctx)
	serving := server != nil
	settable := own.names
	if serving {
		settable = append(slices.Clone(settable), "password") // PasswordVariable has no flag.
	}

	list := slices.Concat(sharedSettingWarnings(ctx, f), invisibleValues(ctx))
	if is[*Run](ctx) {
		// The command promises to ignore the user's server. Only the variables of TestFlags are probably meant for it.
		list = slices.DeleteFunc(list, func(w Warning) bool {
			return w.Message != invisibleValue && w.Setting != "SEQD_IDS" && w.Setting != "SEQD_POSTGRESQL_VERSION"
		})
	}

	for _, variable := range seqdVariables() {
		name := flagName(strings.TrimPrefix(variable, "SEQD_"))
		meant := nearest(name, settable)
		meant = cmp.Or(own.variableOf[meant], variableOf(meant))
		switch {
		case own.variables[variable] || variable == PasswordVariable:
		case variable == TemporaryPasswordVariable && serving && server.TemporaryPassword != "":
		case own.variableOf[name] != "" && variable == variableOf(name): // sharedSettingWarnings covers this.
		case all.variables[variable]:
			if serving && !forAdministration(name, os.Getenv(variable)) {
				list = append(list, Warning{
					"environment variable has no effect on the server",
					variable,
					didYouMean(meant),
				})
			}
		case serving || meant != "":
			hint := cmp.Or(replaced[name], didYouMean(meant))
			list = append(list, Warning{"unknown environment variable", variable, hint})
		}
	}

	if !serving {
		return list
	}

	for _, key := range inOrder(f.values) {
		if value := f.values[key]; !slices.Contains(own.names, key) && !forAdministration(key, value.Value) {
			list = append(list, Warning{"configuration key has no effect on the server", key,
				fmt.Sprintf("%s, line %d: %s", f.name, value.Line, didYouMean(nearest(key, own.names)))})
		}
	}

	if server.Password != "" && server.AllowUnauthenticated {
		list = append(list, Warning{
			"setting has no effect, because a password is set",
			"allow-unauthenticated",
			"remove either this setting or the password",
		})
	}

	if server.Ephemeral && server.ExistingCluster {
		list = append(list, Warning{
			"setting has no effect, because the server is ephemeral",
			"existing-cluster",
			"if this server must keep its sequences, stop it, and remove --ephemeral",
		})
	}

	// SCRAM ignores most other invisible characters.
	if password := server.Password; strings.TrimSpace(password) != password {
		list = append(list, Warning{
			invisibleValue,
			"password",
			"the password begins or ends with white space, which clients must send too",
		})
	}

	return slices.Concat(list, server.implausibleValues(), exposedPassword(ctx, server, f))
}

const invisibleValue = "value contains an invisible character"

// invisibleValues returns a warning for each setting whose text has an invisible character.
func invisibleValues(ctx *kong.Context) (list []Warning) {
	for _, flag := range ctx.Flags() {
		var texts []string
		switch value := flag.Target.Interface().(type) {
		case string:
			texts = []string{value}
		case []string:
			texts = value
		}

		for _, text := range texts {
			if found := phrase.DescribeInvisible(text); found != "" {
				list = append(list, Warning{
					invisibleValue,
					flag.Name,
					"the value " + found + "; remove that character unless it is intended",
				})
				break
			}
		}
	}

	return list
}

// flagSet holds the names and the environment variables of some flags.
type flagSet struct {
	names      []string
	variables  map[string]bool
	variableOf map[string]string // the documented variable of each name
}

func flagsOf(flags []*kong.Flag) flagSet {
	set := flagSet{variables: map[string]bool{}, variableOf: map[string]string{}}
	for _, flag := range flags {
		if isSetting(flag) {
			set.names = append(set.names, flag.Name)
			set.variableOf[flag.Name] = ownVariable(flag)
		}
		for _, variable := range flag.Envs {
			set.variables[variable] = true
		}
	}

	return set
}

// allFlags returns the flags of all commands.
func allFlags(app *kong.Application) flagSet {
	var flags []*kong.Flag
	_ = kong.Visit(app.Node, func(node kong.Visitable, next kong.Next) error { // The visitor never fails.
		if flag, ok := node.(*kong.Flag); ok {
			flags = append(flags, flag)
		}
		return next(nil)
	})

	return flagsOf(flags)
}

// serviceLink matches the variables that Kubernetes sets in every pod for a Service whose name starts with "seqd".
var serviceLink = regexp.MustCompile(`_SERVICE_(HOST|PORT)|_PORT_\d+_(TCP|UDP)|_PORT=(tcp|udp)://`)

// seqdVariables returns the sorted names of the nonempty environment variables that start with SEQD_, in any case.
func seqdVariables() (names []string) {
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		if strings.HasPrefix(strings.ToUpper(name), "SEQD_") && variableSet(name) && !serviceLink.MatchString(entry) {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	return names
}

// variableOf returns the environment variable for a flag, or "" if the flag's name is empty.
func variableOf(flag string) string {
	if flag == "" {
		return ""
	}
	return "SEQD_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// forAdministration reports whether a setting is the address for commands such as "seqd backup". That address
// belongs in the server's file or environment, because those commands share them.
func forAdministration(name, value string) bool {
	_, _, err := net.SplitHostPort(unquote(value))
	return name == "node" && err == nil
}

func didYouMean(name string) string {
	if name == "" {
		return `"seqd help serve --all" lists the server's settings`
	}
	return "did you mean " + name + "?"
}

// implausibleValues returns warnings about values that are so small that a unit is probably missing or wrong.
func (s *Serve) implausibleValues() (list []Warning) {
	const message = "value is unusually small"
	if n := s.TableMemory; n > 0 && n < 1<<10 {
		list = append(list, Warning{
			message,
			"table-memory",
			fmt.Sprintf("the limit is %d bytes; did you mean %dMiB?", n, n),
		})
	}

	for _, period := range []struct {
		name  string
		value time.Duration
	}{{"warn-ending", s.WarnEnding}, {"blocks-keep", s.BlocksKeep}} {
		if period.value > 0 && period.value < 15*time.Minute {
			list = append(list, Warning{
				message,
				period.name,
				fmt.Sprintf("the duration is only %v; if you meant days, add the unit d, as in 30d", period.value),
			})
		}
	}

	return list
}
