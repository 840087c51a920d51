package testserver

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// dotenvNames lists the files from which the common libraries load an application's variables in a test.
var dotenvNames = []string{".env", ".env.local", ".env.test", ".env.test.local", ".env.testing"}

// maxDotenv is the size in bytes above which a file is taken for something else.
const maxDotenv = 1 << 20

// assignment matches a line of such a file. Its submatches are the name, and the value in one of its three forms.
var assignment = regexp.MustCompile(
	`(?m)^\x{FEFF}?[ \t]*(?:export[ \t]+)?(\w+)[ \t]*=[ \t]*(?:"([^"\n]*)"|'([^'\n]*)'|(.*?)(?:[ \t]+#.*)?\r?$)`)

// readDotenv returns the variables in the files of a directory. If there are none, it searches the parents up to the
// root of the repository, as some of the libraries do.
func readDotenv(dir string) (variables []variable) {
	for _, name := range dotenvNames {
		path := filepath.Join(dir, name)
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxDotenv {
			continue
		}

		text, _ := os.ReadFile(path) // If this process cannot read the file, the command cannot either.
		for _, m := range assignment.FindAllStringSubmatch(string(text), -1) {
			value := strings.TrimSpace(m[2] + m[3] + m[4])
			variables = append(variables, variable{name: m[1], value: value, file: path})
		}
	}

	_, err := os.Stat(filepath.Join(dir, ".git"))
	if variables != nil || err == nil || filepath.Dir(dir) == dir {
		return variables
	}

	return readDotenv(filepath.Dir(dir))
}
