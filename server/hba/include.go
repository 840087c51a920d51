package hba

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// expand returns the lines that l stands for. For the directives include, include_if_exists and include_dir, these
// are the lines of the included files. Any other line stands for itself.
func (z *tokenizer) expand(l line) []line {
	if l.err != "" || len(l.fields) != 2 {
		return []line{l}
	}

	directive := l.fields[0][0].Text
	name := l.fields[1][0].Text
	paths := []string{resolve(l.file, name)}
	switch directive {
	case "include", "include_if_exists":

	case "include_dir":
		if strings.TrimSpace(name) == "" {
			return l.failed("empty configuration directory name")
		}

		directory := paths[0]
		var err error
		paths, err = confFiles(directory)
		if err != nil {
			return l.failed(`could not open directory "%s": %s`, directory, reason(err))
		}

	default:
		return []line{l}
	}

	var lines []line
	for _, path := range paths {
		lines = append(lines, z.includeLines(l, path, directive == "include_if_exists")...)
	}

	return lines
}

// includeLines returns the lines of a file that the directive l includes. If optional is true, a missing file is
// not an error.
func (z *tokenizer) includeLines(l line, path string, optional bool) []line {
	if z.tooDeep {
		return nil
	}
	if z.depth >= maxInclusions {
		z.tooDeep = true
		return l.failed(`could not open file "%s": maximum nesting depth exceeded`, path)
	}

	content, err := z.read.text(path)
	switch {
	case optional && errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return l.failed(`could not open file "%s": %s`, path, reason(err))
	}

	z.depth++
	defer func() { z.depth-- }()
	return z.tokenize(path, string(content))
}

// failed returns a list that consists of l with the given error.
func (l line) failed(format string, args ...any) []line {
	l.err = fmt.Sprintf(format, args...)
	return []line{l}
}

// resolve returns the path of an included file. A relative name is relative to the directory of the including file.
func resolve(from, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(from), name)
}

// confFiles returns the paths of the files that include_dir reads, sorted by name. Their names end in .conf and do
// not start with a dot.
func confFiles(directory string) ([]string, error) {
	entries, err := os.ReadDir(directory)
	if err != nil {
		return nil, err
	}

	var paths []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") || !strings.HasSuffix(e.Name(), ".conf") {
			continue
		}
		// Stat follows symbolic links. If it fails, the error is reported when the file is read.
		path := filepath.Join(directory, e.Name())
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			paths = append(paths, path)
		}
	}

	return paths, nil
}
