package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"seqd/cmd/seqd/tools/yamlfile"
)

// defaultDataDir is the default of --data-dir.
const defaultDataDir = "./seqd-data"

// dataDir returns the directory that the key "data-dir" selects. The key must have a scalar value.
//
// The name is text. However, releases up to 1.0.0 converted it as a YAML value, so that 007 became 7, and in 0.1.0 an
// empty value became <nil>. A node must keep its data, so the converted name wins if it holds any. If the written name
// holds data too, the function also returns a warning.
func (f *file) dataDir() (string, []Warning) {
	node := f.values["data-dir"]
	holds := func(name string) bool { return mayHoldData(inDir(f.workingDir, name)) }

	// A null counts as unset, unless a directory such as "null" is the only one with data.
	written := node.Value
	if yamlfile.IsNull(&node) && (written == "" || !holds(written) || holds(defaultDataDir)) {
		written = defaultDataDir
	}

	var value any
	if node.Decode(&value) != nil {
		return written, nil
	}

	converted := fmt.Sprint(value)
	if !holds(converted) {
		return written, nil
	}
	if !holds(written) || samePath(inDir(f.workingDir, converted), inDir(f.workingDir, written)) {
		return converted, nil
	}

	return converted, []Warning{{
		"setting matches two data directories",
		"data-dir",
		fmt.Sprintf("%s, line %d: seqd uses '%s', as earlier releases did, and ignores '%s'. If that is right, write data-dir: '%[3]s'. "+
			"If clients have used both, see 'An unexpected new cluster' in docs/runbook.md",
			f.name, node.Line, converted, written),
	}}
}

// mayHoldData reports whether a directory holds seqd's data, even if that is damaged, or cannot be examined. The server
// reports such a problem, whereas choosing another directory would start a new cluster. Package storage describes the
// files.
func mayHoldData(dir string) bool {
	mayHave := func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
	}

	if mayHave("identity.json") {
		return true
	}

	return !mayHave("initializing") && (mayHave("raft.db") || mayHave("recovered"))
}

// inDir resolves a relative path against a directory. An empty path stays empty.
func inDir(dir, path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}
