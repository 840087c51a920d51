// Package clientenv finds the pinned releases of the Python and Node.js clients, which make clients installs.
package clientenv

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/testskip"
)

// Python returns the interpreter that has Django, SQLAlchemy, Alembic, psycopg, psycopg2 and pytest.
func Python(t testing.TB) string {
	t.Helper()
	return find(t, "main/bin/python")
}

// find returns the absolute path of an installed file. It skips the test if the file is missing.
func find(t testing.TB, file string) string {
	t.Helper()
	for _, dir := range []string{"/var/cache/seqd-tests", manual.Path(t, ".cache")} {
		path, err := filepath.Abs(filepath.Join(dir, "clients", file))
		if _, missing := os.Stat(path); err == nil && missing == nil {
			return path
		}
	}
	testskip.Missing(t, testskip.Clients, fmt.Errorf("%s was not found (to install it, run: make clients)", file))
	return ""
}
