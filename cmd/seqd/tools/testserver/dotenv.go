package testserver

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"seqd/protocol/textfile"
)

// dotenvNames lists the files from which the common libraries load an application's variables in a test.
var dotenvNames = []string{".env", ".env.local", ".env.test", ".env.test.local", ".env.testing"}

// maxDotenv is the size in bytes above which a file is taken for something else.
const maxDotenv = 1 << 20

// dotenv holds the variables of the .env files in two readings, because the libraries disagree about the syntax.
type dotenv struct {
	// strict has the lines NAME=VALUE, which every library reads. Only these decide what is redirected. Any other line
	// could make an address look complete, and so leave it in effect for a library that ignores that line.
	strict []variable
	// lenient also has what npm's dotenv reads: NAME: VALUE, lines that end in a lone CR, names with dots or hyphens, and
	// assignments of several lines. It only adds warnings.
	lenient []variable
}

// assignment matches an assignment in the syntax of npm's dotenv, which includes that of the other libraries.
var assignment = regexp.MustCompile(`(?m)^([\pZ\p{Cf}\t]*)(?:export[ \t]+)?([\w.-]+)(\s*=|:\n?[ \t])(?:` +
	`\s*(?:"((?:\\"|[^"])*)"|'((?:\\'|[^'])*)')[ \t]*(?:#.*)?|` + // A quoted value can have several lines.
	`[ \t]*(?:"([^"\n]*)"|'([^'\n]*)').*|` +
	`(.*?)(#[^@=\n]*?)??(?:[ \t]+#.*)?)$`) // A # that is followed by @ or = may be part of a password.

var toLineFeeds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// readDotenv returns the variables in the files of a directory. If the strict reading finds none, it also searches the
// parents up to the root of the repository, as some of the libraries do.
func readDotenv(dir string) (d dotenv, err error) {
	for _, name := range dotenvNames {
		if err := d.read(filepath.Join(dir, name)); err != nil {
			return d, err
		}
	}

	_, err = os.Stat(filepath.Join(dir, ".git"))
	isRoot := err == nil || filepath.Dir(dir) == dir
	if d.strict != nil || isRoot {
		return d, nil
	}

	parent, err := readDotenv(filepath.Dir(dir))
	overridden := map[string]bool{}
	for _, v := range d.lenient {
		overridden[v.name] = true
	}

	inherited := slices.DeleteFunc(parent.lenient, func(v variable) bool { return overridden[v.name] })
	return dotenv{strict: parent.strict, lenient: append(d.lenient, inherited...)}, err
}

// read adds the variables of a file, if it exists.
func (d *dotenv) read(path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxDotenv {
		return nil
	}

	content, _ := os.ReadFile(path) // If this process cannot read the file, the command cannot either.
	text, err := textfile.Decode(content)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}

	for line := range strings.SplitSeq(string(text), "\n") {
		d.strict = append(d.strict, findVariables(strings.TrimSuffix(line, "\r"), path, true)...)
	}

	d.lenient = append(d.lenient, findVariables(toLineFeeds.Replace(string(text)), path, false)...)
	return nil
}

// findVariables returns the assignments in a text. If strict is set, it omits the forms that only some libraries read,
// and only a # after a space starts a comment.
func findVariables(text, path string, strict bool) (variables []variable) {
	for _, m := range assignment.FindAllStringSubmatch(text, -1) {
		indent, name, separator, value, attachedComment := m[1], m[2], m[3], strings.Join(m[4:9], ""), m[9]
		if strict {
			// A byte order mark remains inside a file that was joined from two.
			if strings.Trim(indent+separator, " \t\ufeff") != "=" || strings.ContainsAny(name, ".-") {
				continue
			}
			value += attachedComment
		}

		variables = append(variables, variable{name: name, value: strings.TrimSpace(value), file: path})
	}

	return variables
}
