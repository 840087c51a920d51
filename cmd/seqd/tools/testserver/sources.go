package testserver

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// readings holds the sources for each result of readDotenv. An address counts if any of them has it.
type readings []sources

func newReadings(environment []string, dotenv [][]variable, command []string) (all readings) {
	c := newInvocation(command, newSources(environment, nil).value)
	for _, variables := range dotenv {
		s := newSources(environment, variables)
		s.command = c
		all = append(all, s)
	}
	return all
}

// sources holds the variables from which the command may take an address.
type sources struct {
	inherited []variable
	dotenv    []variable // Most libraries use one of these only if the environment lacks it.
	command   invocation
}

func newSources(environment []string, dotenv []variable) sources {
	s := sources{dotenv: slices.Clone(dotenv)}
	for _, entry := range environment {
		name, value, _ := strings.Cut(entry, "=")
		if value != "" || !has(dotenv, name) { // Some libraries replace an empty variable by the one in the file.
			s.inherited = append(s.inherited, variable{name: name, value: value})
		}
	}

	for _, list := range [][]variable{s.inherited, s.dotenv} {
		for i, v := range list {
			list[i] = s.withDatabases(v)
		}
	}

	return s
}

// withDatabases returns a variable with the database of each PostgreSQL address in it. If the address in a file results
// only from references, as in ${SERVER_URL}/shop, it also expands them. Redirecting the referenced variable would not
// be enough, because some libraries take its value from the file.
func (s sources) withDatabases(v variable) variable {
	value, expanded := v.value, s.expand(v.value, nil)
	_, found := address{}.redirect(value)
	if found == nil && v.file != "" {
		value = expanded
		_, found = address{}.redirect(value)
	}

	if found != nil && !isOtherProduct(v, expanded) {
		v.value, v.databases = value, found
	}

	return v
}

// all returns the variables in a new slice.
func (s sources) all() []variable { return slices.Concat(s.dotenv, s.inherited) }

// effective returns the inherited variables, and those in the files that the environment lacks.
func (s sources) effective() []variable {
	return slices.DeleteFunc(s.all(), func(v variable) bool { return v.file != "" && s.inherits(v.name) })
}

// inherits reports whether the environment has a variable.
func (s sources) inherits(name string) bool { return has(s.inherited, name) }

// value returns the value that a variable has without seqd run, or "".
func (s sources) value(name string) string {
	for _, list := range [][]variable{s.inherited, s.dotenv} {
		for _, v := range slices.Backward(list) {
			if v.name == name {
				return v.value
			}
		}
	}

	return ""
}

// defines reports whether the address whose host or port a variable holds has a part with one of the given words.
func (s sources) defines(v variable, words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return s.value(v.sibling(word)) != "" })
}

// borrowsPort reports whether a value gets the temporary server's port from a reference.
func (s sources) borrowsPort(value string, set overrides) bool {
	return slices.ContainsFunc(reference.FindAllString(value, -1), func(text string) bool {
		return strings.Contains(":"+s.expand(text, set)+"/", ":"+cmp.Or(set["PGPORT"], "none")+"/")
	})
}

// reference matches ${NAME}, ${NAME:-default}, $NAME or $(command), if it contains no other reference in braces. The
// submatches are the name in braces, the default and the bare name.
var reference = regexp.MustCompile(`\$\{(\w*)(?::?[-=]([^{}]*)|[^{}]*)\}|\$([A-Za-z_]\w*)|\$\([^()]*\)`)

var (
	// requiredReference matches ${NAME:?message}, whose question mark does not start the query of a URL.
	requiredReference = regexp.MustCompile(`(\$\{\w+):?\?[^{}]*`)
	// defaultURL matches a value of the form ${NAME:-URL}. The first submatch is the URL.
	defaultURL = regexp.MustCompile(`^\$\{\w+:?[-=](` + urlScheme + `(?:[^{}]|\{[^{}]*\})*)\}$`)
)

// simplifyReferences removes the syntax of references that would be taken for a part of a URL.
func simplifyReferences(value string) string {
	return defaultURL.ReplaceAllString(requiredReference.ReplaceAllString(value, "$1"), "$1")
}

// These limits end the expansion of variables that refer to each other.
const (
	maxNesting  = 10
	maxExpanded = 1 << 16 // Number of bytes that the references in one value may add.
)

// expand replaces the references in a value by the values that the command sees. An unknown one is removed,
// as in a shell.
func (s sources) expand(value string, set overrides) string {
	added := 0
	for depth := range maxNesting + 1 {
		value = reference.ReplaceAllStringFunc(value, func(text string) string {
			m := reference.FindStringSubmatch(text)
			name := m[1] + m[3]
			result := cmp.Or(set[name], s.value(name), m[2])
			if result == "" && m[3] != strings.ToUpper(m[3]) {
				return text // This is plain text, such as $user in a search_path.
			}

			added += len(result)
			if depth == maxNesting || added > maxExpanded {
				return ""
			}
			return result
		})
	}

	return value
}
