// Package clientenv finds the pinned releases of the Python and Node.js clients, which make clients installs.
package clientenv

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

// Env is a directory that make clients fills. ../install.sh lists the packages in each.
type Env string

const (
	Main    Env = "main"    // Node.js, and Python with Django, SQLAlchemy, Alembic, psycopg, psycopg2 and pytest
	Asyncpg Env = "asyncpg" // Python with asyncpg
	NPM     Env = "npm"     // The Node.js clients
	Linters Env = "linters" // ruff, mypy, actionlint and shellcheck
	Valkey  Env = "valkey"  // The Valkey server, which only make valkey installs
)

// Python returns the interpreter of Main. It skips the test if the interpreter is not installed.
func Python(t testing.TB) string {
	t.Helper()
	return Main.Require(t, "bin/python")
}

// Node returns the Node.js interpreter, and the value of NODE_PATH with which it finds the clients. It skips the test
// if either is not installed.
func Node(t testing.TB) (node, modules string) {
	t.Helper()
	return Main.Require(t, "bin/node"), NPM.Require(t, "node_modules")
}

// Require is like Path, but skips the test if the environment is not installed.
func (e Env) Require(t testing.TB, file string) string {
	t.Helper()
	if !installed(e.Path(".")) {
		target := "clients"
		if e == Valkey {
			target = "valkey"
		}

		testskip.Missing(t, testskip.Clients, fmt.Errorf("%s was not found (to install it, run: make %s)",
			filepath.Join(string(e), file), target))
	}
	return e.Path(file)
}

// Path returns the absolute path of a file in the environment. The file does not exist if the environment is not
// installed. The repository's own installation takes precedence over the one that root has made for all clones.
func (e Env) Path(file string) string {
	dir := filepath.Join(root, ".cache", "clients", string(e))
	if !installed(dir) {
		dir = filepath.Join("/var/cache/seqd-tests/clients", string(e))
	}
	return filepath.Join(dir, file)
}

// installed reports whether make clients has finished filling a directory.
func installed(dir string) bool {
	marks, _ := filepath.Glob(filepath.Join(dir, "installed-*"))
	return len(marks) > 0
}

// root is the root of the repository. It is found at startup, because a test can change the working directory.
var root = func() string {
	dir, _ := os.Getwd()
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
	}
	return dir
}()
