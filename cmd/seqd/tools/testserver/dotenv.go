package testserver

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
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

// These patterns match an assignment. Their submatches are the name, and the value in one of its three forms.
var (
	strictAssignment = regexp.MustCompile(
		`(?m)^\x{FEFF}?[ \t]*(?:export[ \t]+)?(\w+)[ \t]*=[ \t]*(?:"([^"\n]*)"|'([^'\n]*)'|(.*?)(?:[ \t]+#.*)?\r?$)`)
	lenientAssignment = regexp.MustCompile(`(?m)^[\x{FEFF}\pZ\t]*(?:export[ \t]+)?([\w.-]+)(?:\s*=|:\n?[ \t])` +
		`(?:\s*(?:"((?:\\"|[^"])*)"|'((?:\\'|[^'])*)')[ \t]*(?:#.*)?|` +
		`(.*?)(?:[ \t]+#.*|#[^@=\n]*)?)$`) // A # that is followed by @ or = may be part of a password.
)

var toLineFeeds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// readDotenv returns the variables in the files of a directory. If the strict reading finds none, it also searches the
// parents up to the root of the repository, as some of the libraries do.
func readDotenv(dir string) (d dotenv) {
	for _, name := range dotenvNames {
		d.read(filepath.Join(dir, name))
	}

	_, err := os.Stat(filepath.Join(dir, ".git"))
	isRoot := err == nil || filepath.Dir(dir) == dir
	if d.strict != nil || isRoot {
		return d
	}

	parent := readDotenv(filepath.Dir(dir))
	overridden := map[string]bool{}
	for _, v := range d.lenient {
		overridden[v.name] = true
	}

	inherited := slices.DeleteFunc(parent.lenient, func(v variable) bool { return overridden[v.name] })
	return dotenv{strict: parent.strict, lenient: append(d.lenient, inherited...)}
}

// read adds the variables of a file, if it exists.
func (d *dotenv) read(path string) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxDotenv {
		return
	}

	content, _ := os.ReadFile(path) // If this process cannot read the file, the command cannot either.
	text := string(content)

	d.strict = append(d.strict, findVariables(strictAssignment, text, path)...)
	d.lenient = append(d.lenient, findVariables(lenientAssignment, toLineFeeds.Replace(text), path)...)
}

func findVariables(assignment *regexp.Regexp, text, path string) (variables []variable) {
	for _, m := range assignment.FindAllStringSubmatch(text, -1) {
		value := strings.TrimSpace(m[2] + m[3] + m[4])
		variables = append(variables, variable{name: m[1], value: value, file: path})
	}

	return variables
}
