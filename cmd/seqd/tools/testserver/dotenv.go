package testserver

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"seqd/protocol/textfile"
)

// dotenvNames lists the files from which the common libraries load an application's variables in a test.
// A later one takes precedence.
var dotenvNames = []string{".env", ".env.local", ".env.test", ".env.test.local", ".env.testing"}

// maxDotenv is the size in bytes above which a file is taken for something else.
const maxDotenv = 1 << 20

// assignment matches an assignment in the syntax of npm's dotenv, which includes that of the other libraries.
var assignment = regexp.MustCompile(`(?m)^([\pZ\p{Cf}\t]*)(?:export[ \t]+)?([\w.-]+)(\s*=|:\n?[ \t])(?:` +
	// A quoted value can have several lines.
	`\s*(?:"((?:\\"|[^"])*)"|'((?:\\'|[^'])*)'|\x60([^\x60]*)\x60)[ \t]*(?:#.*)?|` +
	`[ \t]*(?:"([^"\n]*)"|'([^'\n]*)').*|` +
	`(.*?)(#[^@=\n]*?)??(?:[ \t]+#.*)?)$`) // A # that is followed by @ or = may be part of a password.

var (
	toLineFeeds = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	// unescape decodes a value in double quotes.
	unescape = strings.NewReplacer(`\"`, `"`, `\n`, "\n", `\\`, `\`)
)

// readDotenv returns each set of variables that an application in a directory may load, the most specific one last.
// There is at least one set, which can be empty.
//
// Like some of the libraries, it searches the parents for a file named .env, up to the root of the repository. No set
// mixes directories, because a parent's files may belong to another application.
func readDotenv(dir string) (sets [][]variable, err error) {
	for {
		own, hasMainFile, err := readDirectory(dir)
		if err != nil {
			return nil, err
		}

		sets = append(own, sets...)
		if _, err := os.Stat(filepath.Join(dir, ".git")); err == nil || hasMainFile || filepath.Dir(dir) == dir {
			break
		}
		dir = filepath.Dir(dir)
	}

	sets = slices.DeleteFunc(sets, func(set []variable) bool { return set == nil })
	if len(sets) == 0 {
		return [][]variable{nil}, nil
	}

	return slices.CompactFunc(sets, func(a, b []variable) bool { return reflect.DeepEqual(a, b) }), nil
}

// readDirectory returns the sets of one directory, and reports whether every library finds a variable in its .env.
//
// An application may stop after any name in dotenvNames, so a later file must not hide an address in an earlier one.
// The libraries also disagree about the syntax, so each list of files has a strict and a lenient reading.
func readDirectory(dir string) (sets [][]variable, hasMainFile bool, err error) {
	var strict, lenient []variable
	for _, name := range dotenvNames {
		path := filepath.Join(dir, name)
		text, err := readText(path)
		if err != nil {
			return nil, false, fmt.Errorf("%s: %w", path, err)
		}

		for line := range strings.SplitSeq(text, "\n") {
			strict = append(strict, findVariables(strings.TrimSuffix(line, "\r"), path, true)...)
		}
		lenient = append(lenient, findVariables(toLineFeeds.Replace(text), path, false)...)

		sets = append(sets, lastOfEach(lenient), lastOfEach(strict))
		hasMainFile = hasMainFile || (name == ".env" && strict != nil)
	}

	return sets, hasMainFile, nil
}

// readText returns the text of a .env file, or "" if there is none.
func readText(path string) (string, error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxDotenv {
		return "", nil
	}

	content, _ := os.ReadFile(path) // If this process cannot read the file, the command cannot either.
	text, err := textfile.Decode(content)
	return string(text), err
}

// lastOfEach returns the last assignment to each name.
func lastOfEach(variables []variable) (last []variable) {
	index := map[string]int{}
	for i, v := range variables {
		index[v.name] = i
	}

	for i, v := range variables {
		if index[v.name] == i {
			last = append(last, v)
		}
	}

	return last
}

// findVariables returns the assignments in a text. The strict reading has only the lines NAME=VALUE, which every
// library reads, and only a # after a space starts a comment. The lenient one also has NAME: VALUE, lines that end in a
// lone CR, names with dots or hyphens, and assignments of several lines.
func findVariables(text, path string, strict bool) (variables []variable) {
	for _, m := range assignment.FindAllStringSubmatch(text, -1) {
		indent, separator, attachedComment := m[1], m[3], m[10]
		v := variable{name: m[2], value: unescape.Replace(m[4]) + strings.Join(m[5:10], ""), file: path}
		if strict {
			// A byte order mark remains inside a file that was joined from two.
			if strings.Trim(indent+separator, " \t\ufeff") != "=" || isOddName(v.name) || strings.Contains(text, "\r") {
				continue
			}
			v.value += attachedComment
		}

		v.value = strings.TrimSpace(v.value)
		variables = append(variables, v)
	}

	return variables
}
