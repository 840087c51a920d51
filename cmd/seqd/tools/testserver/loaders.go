package testserver

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// This file recognizes the programs that load .env over the environment, and so undo the redirection.

// loading describes how a file overrides the environment.
type loading struct {
	remedy string         // The way to prevent that.
	except *regexp.Regexp // The lines that the command filters out, or nil.
}

// The ways to prevent a file from overriding the environment.
const (
	loadEarlier      = "remove the statement that loads the file, or load it before you start seqd run"
	overrideMakefile = "run make -e, so that the makefile does not override the environment"
	keepEnvironment  = "omit env -i, or pass the variable on"
)

var (
	// dotenvPath matches a path whose last element can be one of dotenvNames. The submatch is that element.
	dotenvPath = regexp.MustCompile(`(?:^|[\s/<"'])(\.env[\w./-]*)`)
	// grepFilter matches a call of grep -v that filters by name. The submatches are its flags and its pattern.
	grepFilter = regexp.MustCompile(`grep((?: -E)? -E?vE?(?: -E)?) ((?:\^\$|\\\||[\w^=#|])+)(?: \S*\.env| \||\))`)

	// environmentFlag matches the flag -e of make.
	environmentFlag = regexp.MustCompile(`^(-[Bdiknrsw]*e\w*|--environment-overrides)$`)
	// includeLine matches the directive with which a makefile reads other files.
	includeLine = regexp.MustCompile(`(?m)^[ \t]*[-s]?include[ \t][^#\n]*`)
	// makeAssignment matches an assignment in a makefile. The submatches are the name, the operator and the value.
	makeAssignment = regexp.MustCompile(`(?m)^ *(?:export +)?(\w+) *([?:]*=) *([^#\n]*)`)
	makeReference  = regexp.MustCompile(`\$[({]\w+[)}]`)
)

// load records that the .env files in a text override the environment, and so the assignments up to here.
func (c *invocation) load(text, remedy string) {
	l := loading{remedy: remedy}
	if m := grepFilter.FindStringSubmatch(text); m != nil {
		pattern := m[2]
		if !strings.Contains(m[1], "E") { // In a basic expression, the backslash has the opposite meaning.
			pattern = strings.NewReplacer(`\|`, "|", "|", `\|`).Replace(pattern)
		}
		l.except, _ = regexp.Compile(pattern) // An invalid one filters nothing out.
	}

	for _, m := range dotenvPath.FindAllStringSubmatch(text, -1) {
		if _, isRepeated := c.loaded[m[1]]; isRepeated {
			l.except = nil
		}
		if slices.Contains(dotenvNames, m[1]) {
			c.loaded[m[1]] = l
			clear(c.assigned)
		}
	}
}

// loader returns how to prevent the command from loading a variable over the environment, or "" if it does not.
func (c *invocation) loader(v variable) string {
	l := c.loaded[filepath.Base(v.file)]
	if l.except != nil && l.except.MatchString(v.name+"=") {
		return ""
	}
	return l.remedy
}

// readLauncher reads the arguments of a program, in case it starts another with .env loaded over the environment.
func (c *invocation) readLauncher(program string, args []string) {
	if files, loads := c.launcherFiles(program, args); loads && !slices.Contains(args, "--no-override") {
		c.load(strings.ReplaceAll(cmp.Or(files, ".env"), ",", " "), "move "+program+" and its own arguments in front of seqd run")
	}
}

// launcherFiles reports whether a program loads files over the environment, and returns those that replace .env, if any.
// Launchers in which the environment wins by default, such as dotenvx, are no concern.
func (c *invocation) launcherFiles(program string, args []string) (files string, loads bool) {
	switch program {
	case "env-cmd":
		if end := slices.Index(args, "--"); end >= 0 {
			args = args[:end+1]
		} else if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
			args = nil // All options belong to the command.
		}
		return option(args, "-f", "--file"), option(args, "-e", "--environments") == "" // Those come from another file.
	case "dotenv", "python-dotenv":
		verb := verbIndex(args)
		files = option(args[:max(verb, 0)], "-f", "--file")
		return files, verb == 0 || (verb == 2 && files != "")
	case "foreman":
		verb := verbIndex(args)
		if verb >= 0 && args[verb] == "run" {
			args = args[verb:min(verb+3, len(args))] // Later options belong to the command.
		}
		return option(args, "-e", "--env"), verb >= 0
	case "pipenv":
		return c.value("PIPENV_DOTENV_LOCATION"), verbIndex(args) >= 0 && c.value("PIPENV_DONT_LOAD_ENV") == ""
	}

	return "", false
}

// verbIndex returns the index of the argument that makes a launcher start a command, or -1.
func verbIndex(args []string) int {
	return slices.IndexFunc(args, func(arg string) bool { return arg == "run" || arg == "start" })
}

// readMake reads the arguments of make, and its makefile. A makefile overrides the environment, but not an argument.
func (c *invocation) readMake(args []string) {
	arguments := map[string]string{}
	for _, arg := range args {
		if m := assignmentWord.FindStringSubmatch(arg); m != nil {
			arguments[m[1]] = m[2]
		}
	}

	// An outer make passes its flags on without a hyphen.
	flags := strings.Fields("-" + strings.TrimPrefix(c.value("MAKEFLAGS"), "-"))
	if !slices.ContainsFunc(slices.Concat(flags, args), environmentFlag.MatchString) {
		c.readMakefile(findMakefile(args), arguments)
	}

	maps.Copy(c.assigned, arguments)
}

// findMakefile returns the text of the makefile that make reads with these arguments, or "" if there is none.
func findMakefile(args []string) string {
	for _, name := range []string{"GNUmakefile", "makefile", "Makefile"} {
		if content, err := os.ReadFile(filepath.Join(option(args, "-C"), cmp.Or(option(args, "-f"), name))); err == nil {
			return string(content)
		}
	}
	return ""
}

// readMakefile loads the files that a makefile includes, also through a variable.
func (c *invocation) readMakefile(text string, arguments map[string]string) {
	values := map[string]string{} // A conditional can choose any of a variable's values.
	for _, m := range makeAssignment.FindAllStringSubmatch(text, -1) {
		if name, isDefault := m[1], m[2] == "?="; !isDefault || c.value(name) == "" {
			values[name] = strings.TrimSpace(values[name] + " " + m[3])
		}
	}

	for _, line := range includeLine.FindAllString(text, -1) {
		c.load(makeReference.ReplaceAllStringFunc(line, func(reference string) string {
			name := reference[2 : len(reference)-1]
			return cmp.Or(arguments[name], values[name], c.value(name), reference)
		}), overrideMakefile)
	}
}

// value returns the value that the next program gets for a variable, unless seqd run sets it.
func (c *invocation) value(name string) string { return cmp.Or(c.assigned[name], c.getenv(name)) }

// option returns the value of the first option that has one of the names, or "".
func option(args []string, names ...string) string {
	for i, arg := range args {
		name, value, isJoined := strings.Cut(arg, "=")
		switch {
		case !slices.Contains(names, name):
		case isJoined:
			return value
		case i+1 < len(args):
			return args[i+1]
		}
	}

	return ""
}
