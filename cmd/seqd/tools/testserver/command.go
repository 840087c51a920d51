package testserver

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// This file finds out what the command line does to the environment that seqd run passes to it.

// invocation describes a command line. An assignment counts only if it applies to every program that the line starts.
type invocation struct {
	text   string
	getenv func(name string) string // The environment of seqd run.
	choices
	loaded map[string]loading // The files that override the environment, by name.
}

// choices holds the variables whose values the command line chooses.
type choices struct {
	assigned map[string]string
	removed  map[string]bool // The variables of "env -u", which the user wants to come from .env.
}

func (c choices) clone() choices { return choices{maps.Clone(c.assigned), maps.Clone(c.removed)} }

// intersect forgets every choice that the other side lacks.
func (c choices) intersect(other choices) {
	for name, value := range c.assigned {
		switch theirs := other.assigned[name]; {
		case theirs == value:
		case !ownReference.MatchString(value) || !ownReference.MatchString(theirs):
			delete(c.assigned, name)
		case !strings.Contains(theirs, "PGPORT"): // Keep the value that can still need a port.
			c.assigned[name] = theirs
		}
	}

	maps.DeleteFunc(c.removed, func(name string, _ bool) bool { return !other.removed[name] })
}

func newInvocation(words []string, getenv func(string) string) invocation {
	c := invocation{strings.Join(words, " "), getenv, choices{map[string]string{}, map[string]bool{}}, map[string]loading{}}
	c.readCommand(words, false)
	return c
}

// mentions returns the value of each assignment to a variable, including those that apply to a part of the line.
func (c *invocation) mentions(name string) (values []string) {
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
	shellToken = regexp.MustCompile(`#.*|((?:` + shellQuote.String() + `|[$<]\([^()]*\)|\x60[^\x60]*\x60|\\.|[<>]&|` +
		`[^\s;&|()])+)|(&&|\|\||[;&|()\n])`)
	shellQuote = regexp.MustCompile(`'[^']*'|"(?:\\.|[^"\\])*"`)
	// assignmentWord matches NAME=VALUE as an argument of env or make.
	assignmentWord = regexp.MustCompile(`(?s)^(\w[\w.-]*)=(.*)`)
	// scriptFlag matches the flag -c of a shell.
	scriptFlag = regexp.MustCompile(`^-[a-zA-Z]*c[a-zA-Z]*$`)
	// ownReference matches a reference to a variable that seqd run always sets.
	ownReference = regexp.MustCompile(`\$\{?(PG(HOST|PORT|USER|PASSWORD|DATABASE)|DATABASE_URL)\b`)
)

var (
	// setupCommands change the shell itself, so they apply to the commands after them.
	setupCommands = []string{"export", "set", "cd", ".", "source"}
	// plainPrograms take no address from .env.
	plainPrograms = []string{"psql", "createdb", "dropdb", "pg_isready", "pg_restore", "cat", "echo", "grep", "sleep", "tail", "tee"}
)

// readCommand reads a simple command.
func (c *invocation) readCommand(words []string, inShell bool) {
	isPrefix := inShell // No program's name has occurred since the start, or since env.
	for i := 0; i < len(words); i++ {
		word, rest := words[i], words[i+1:]
		program := filepath.Base(word)

		switch m := assignmentWord.FindStringSubmatch(word); {
		case isPrefix && m != nil:
			if !inShell || !isOddName(m[1]) {
				c.assigned[m[1]] = m[2]
			}
		case isPrefix && (word == "-u" || word == "--unset") && len(rest) > 0:
			c.removed[rest[0]] = true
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
				c.readScript(rest[flag+1])
			}
			return
		case program == "make" || program == "gmake":
			c.readMake(rest)
			c.dropOddNames()
			return
		case slices.Contains([]string{"npm", "npx", "pnpm", "yarn"}, program): // These start a shell.
			c.dropOddNames()
			isPrefix = false
		default:
			c.readLauncher(program, rest)
			isPrefix = false
		}
	}
}

// readScript reads the script of a shell. It keeps the choices that apply to all of its programs.
func (c *invocation) readScript(script string) {
	var words []string
	var programs []choices
	var certain *choices // The choices before a program whose failure skips the rest of the line.
	isSequence := true   // There has been no pipeline, subshell or alternative, which could limit the effect of an export.

	script = strings.ReplaceAll(script, "\\\n", "")
	for _, m := range shellToken.FindAllStringSubmatch(script+"\n", -1) {
		word, operator := m[1], m[2]
		if word != "" {
			words = append(words, shellQuote.ReplaceAllStringFunc(word, func(s string) string { return s[1 : len(s)-1] }))
		}
		if operator == "" {
			continue
		}

		isSequence = isSequence && slices.Contains([]string{";", "&&", "\n"}, operator)
		isSetup := words != nil && slices.Contains(setupCommands, words[0])
		switch {
		case words == nil || c.isPlain(words):
		case isSequence && isSetup:
			c.readCommand(words, true)
		default:
			program := *c
			program.choices = c.clone()
			program.readCommand(words, true)
			programs = append(programs, program.choices)
		}

		switch {
		case operator == "&&" && !isSetup && certain == nil:
			certain = new(c.clone())
		case operator != "&&" && words != nil && certain != nil:
			c.intersect(*certain)
			certain = nil
		}
		words = nil
	}

	if programs != nil {
		c.choices = programs[0]
	}
	for _, program := range programs {
		c.intersect(program)
	}
}

// isPlain reports whether a simple command can reach no server but the temporary one through a variable.
func (c *invocation) isPlain(words []string) bool {
	text := ownReference.ReplaceAllString(strings.Join(words, " "), "")
	return slices.Contains(plainPrograms, words[0]) && len(c.loaded) == 0 && !strings.ContainsAny(text, "$`")
}

// dropOddNames forgets the assignments that a shell may remove from the environment.
func (c *invocation) dropOddNames() {
	maps.DeleteFunc(c.assigned, func(name, _ string) bool { return isOddName(name) })
}
