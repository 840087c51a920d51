package main

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"seqd/cmd/packaging/artifact"
)

// installed lists the files of the repository that a package holds. They keep their paths below share/doc/seqd, so that
// the links between them work.
var installed = []string{
	"README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "LICENSE",
	"docs/*", "docs/internals/*", "examples/README.md", "examples/*/*",
}

// copies lists further directories below share for some of those files. Users' scripts and configurations name these
// paths, so never remove one. They are not symbolic links, which would break when a directory is mounted in
// a container.
var copies = []struct{ pattern, to string }{
	{"examples/seqd_keys/*", "seqd/postgresql/seqd_keys"}, // Minimal systems exclude share/doc from installation.
	{"examples/monitoring/*", "doc/seqd/monitoring"},
	{"examples/kubernetes/*", "doc/seqd/kubernetes"},
	{"examples/compose/*", "doc/seqd/compose"},
	{"examples/go/pool.go", "doc/seqd/examples"},
	{"examples/go/cache.go", "doc/seqd/examples"},
	{"examples/python/ids.py", "doc/seqd/examples"},
	{"examples/python/orders_*.py", "doc/seqd/examples"},
	{"examples/java/*", "doc/seqd/examples"},
	{"examples/node/*", "doc/seqd/examples"},
	{"examples/ruby/*", "doc/seqd/examples"},
}

// documents returns the manual and the examples of a source tree, with paths under the directory share.
func documents(source fs.FS, share string) ([]artifact.File, error) {
	from := map[string]string{"doc/seqd/copyright": "LICENSE"} // This is Debian's name for the license.
	add := func(pattern string, place func(file string) string) error {
		found, _ := fs.Glob(source, pattern) // The patterns are valid.
		if len(found) == 0 {
			return fmt.Errorf("no files match %s", pattern)
		}

		for _, file := range found {
			// Running an example can leave a cache.
			if info, err := fs.Stat(source, file); err != nil || !info.IsDir() {
				from[place(file)] = file
			}
		}

		return nil
	}

	for _, pattern := range installed {
		if err := add(pattern, func(file string) string { return "doc/seqd/" + file }); err != nil {
			return nil, err
		}
	}

	for _, c := range copies {
		if err := add(c.pattern, func(file string) string { return path.Join(c.to, path.Base(file)) }); err != nil {
			return nil, err
		}
	}

	var files []artifact.File
	for _, to := range slices.Sorted(maps.Keys(from)) {
		text, err := fs.ReadFile(source, from[to])
		if err != nil {
			return nil, err
		}
		if path.Ext(to) == ".md" {
			text = withoutSourceLinks(text, from[to])
		}
		files = append(files, artifact.File{Path: share + to, Mode: 0o644, Body: text})
	}

	return files, nil
}

var link = regexp.MustCompile(`\[([^\]]+)\]\(([^):]+)\)`)

// withoutSourceLinks turns a page's links to the source code, which no package holds, into plain text.
func withoutSourceLinks(text []byte, page string) []byte {
	return link.ReplaceAllFunc(text, func(whole []byte) []byte {
		m := link.FindSubmatch(whole)
		if target := path.Join(path.Dir(page), string(m[2])); strings.HasPrefix(target, "cmd/") {
			return fmt.Appendf(nil, "%s (`%s` in the source)", m[1], target)
		}
		return whole
	})
}
