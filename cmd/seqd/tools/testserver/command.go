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

// This file finds out what the command line does to the environment that seqd run passes to it.

// invocation describes a command line. An assignment counts only if it applies to every program that the line starts.
type invocation struct {
	text     string
	assigned map[string]string
	removed  map[string]bool   // The variables of "env -u", which the user wants to come from .env.
	loaded   map[string]string // For the name of each file that overrides the environment, the way to prevent that.
}

func newInvocation(words []string) invocation {
	c := invocation{strings.Join(words, " "), map[string]string{}, map[string]bool{}, map[string]string{}}
	c.readCommand(words, false, true)
	return c
}

// mentions returns the value of each assignment to a variable, including those that apply to a part of the line.
func (c invocation) mentions(name string) (values []string) {
	if !strings.Contains(c.text, name+"=") {
		return nil
	}

	for _, m := range regexp.MustCompile(`\b`+regexp.QuoteMeta(name)+`=([^\s;]*)`).FindAllStringSubmatch(c.text, -1) {
		values = append(values, m[1])
	}

	return values
}

var (
	// shellToken matches a comment, a word or an operator of a shell. The submatches are the last two.
	shellToken = regexp.MustCompile(`#.*|((?:` + shellQuote.String() + `|\$\([^()]*\)|\x60[^\x60]*\x60|\\.|[<>]&|` +
		`[^\s;&|()])+)|(&&|\|\||[;&|()\n])`)
	shellQuote = regexp.MustCompile(`'[^']*'|"(?:\\.|[^"\\])*"`)
	// assignmentWord matches NAME=VALUE as an argument of env or make.
	assignmentWord = regexp.MustCompile(`(?s)^(\w[\w.-]*)=(.*)`)
	// scriptFlag matches the flag -c of a shell, and environmentFlag the flag -e of make.
	scriptFlag      = regexp.MustCompile(`^-[a-zA-Z]*c[a-zA-Z]*$`)
	environmentFlag = regexp.MustCompile(`^(-[Bdiknrsw]*e\w*|--environment-overrides)$`)
	// includeLine matches the directive with which a makefile reads other files.
	includeLine = regexp.MustCompile(`(?m)^[ \t]*[-s]?include[ \t][^#\n]*`)
	// dotenvPath matches a path whose last element can be one of dotenvNames. The submatch is that element.
	dotenvPath = regexp.MustCompile(`(?:^|[\s/<"'])(\.env[\w./-]*)`)
)

// The ways to prevent a file from overriding the environment.
const (
	loadEarlier      = "remove the statement that loads the file, or load it before you start seqd run"
	overrideMakefile = "run make -e, so that the makefile does not override the environment"
	keepEnvironment  = "omit env -i, or pass the variable on"
)

// readCommand reads a simple command. The argument isWhole reports whether the line starts no other program.
func (c invocation) readCommand(words []string, inShell, isWhole bool) {
	isPrefix := inShell // No program's name has occurred since the start, or since env.
	for i := 0; i < len(words); i++ {
		word, rest := words[i], words[i+1:]
		program := filepath.Base(word)

		switch m := assignmentWord.FindStringSubmatch(word); {
		case isPrefix && m != nil:
			if isWhole && !(inShell && isOddName(m[1])) {
				c.assigned[m[1]] = m[2]
			}
		case isPrefix && (word == "-u" || word == "--unset") && len(rest) > 0:
			c.removed[rest[0]] = isWhole
			i++
		case isPrefix && word == "-i":
			c.load(strings.Join(dotenvNames, " "), keepEnvironment)
		case isPrefix && (word == "." || word == "source") && len(rest) > 0:
			c.load(rest[0], loadEarlier)
			return
		case isPrefix && (strings.HasPrefix(word, "$(") || strings.HasPrefix(word, "`")): // As in export $(cat .env).
			c.load(word, loadEarlier)
		case isPrefix && slices.Contains([]string{"export", "eval", "if", "then", "else", "do", "{", "--"}, word):
		case program == "env" || program == "cross-env":
			isPrefix, inShell = true, false
		case slices.Contains([]string{"sh", "bash", "dash", "ash", "ksh", "zsh"}, program):
			c.dropOddNames()
			if flag := slices.IndexFunc(rest, scriptFlag.MatchString); flag >= 0 && flag+1 < len(rest) {
				c.readScript(rest[flag+1], isWhole)
			}
			return
		case program == "make" || program == "gmake":
			c.readMake(rest, isWhole)
			c.dropOddNames()
			return
		case slices.Contains([]string{"npm", "npx", "pnpm", "yarn"}, program): // These start a shell.
			c.dropOddNames()
			isPrefix = false
		default:
			isPrefix = false
		}
	}
}

// readScript reads the script of a shell. Assignments count in the exports at its start, and in its only other command.
func (c invocation) readScript(script string, isWhole bool) {
	var words []string
	tokens := shellToken.FindAllStringSubmatch(strings.ReplaceAll(strings.TrimRight(script, "; \t\n"), "\\\n", ""), -1)
	for _, m := range tokens {
		word, operator := m[1], m[2]
		if word != "" {
			words = append(words, shellQuote.ReplaceAllStringFunc(word, func(s string) string { return s[1 : len(s)-1] }))
		}
		if operator == "" || (operator == "\n" && words == nil) {
			continue
		}

		isSetup := words != nil && slices.Contains([]string{"export", "set", "cd", ".", "source"}, words[0])
		isWhole = isWhole && isSetup && slices.Contains([]string{";", "&&", "\n"}, operator)
		c.readCommand(words, true, isWhole)
		words = nil
	}

	c.readCommand(words, true, isWhole)
}

// readMake reads the arguments of make, and its makefile. A makefile overrides the environment, but not an argument.
func (c invocation) readMake(args []string, isWhole bool) {
	option := func(flag string) string {
		if i := slices.Index(args, flag); i >= 0 && i+1 < len(args) {
			return args[i+1]
		}
		return ""
	}

	for _, name := range []string{"GNUmakefile", "makefile", "Makefile"} {
		content, err := os.ReadFile(filepath.Join(option("-C"), cmp.Or(option("-f"), name)))
		if err != nil || slices.ContainsFunc(args, environmentFlag.MatchString) {
			continue
		}

		for _, line := range includeLine.FindAllString(string(content), -1) {
			c.load(line, overrideMakefile)
		}
		break
	}

	for _, arg := range args {
		if m := assignmentWord.FindStringSubmatch(arg); m != nil && isWhole {
			c.assigned[m[1]] = m[2]
		}
	}
}

// load records that the .env files in a text override the environment, and so the assignments up to here.
func (c invocation) load(text, remedy string) {
	for _, m := range dotenvPath.FindAllStringSubmatch(text, -1) {
		if slices.Contains(dotenvNames, m[1]) {
			c.loaded[m[1]] = remedy
			clear(c.assigned)
		}
	}
}

// dropOddNames forgets the assignments that a shell may remove from the environment.
func (c invocation) dropOddNames() {
	maps.DeleteFunc(c.assigned, func(name, _ string) bool { return isOddName(name) })
}
