package monitoring

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// checkFindsStoredIDs runs seqd advance --check with a query that is ahead, and then with one that fails. An HTTP
// server stands in for node_exporter.
func checkFindsStoredIDs(j *job) {
	dsn := seqdserver.ForTest(j, seqdserver.Options{}).DSN()
	dir := j.TempDir()
	sqltest.Connect(j, dsn).Exec("CREATE SEQUENCE s START 10")

	file := filepath.Join(dir, "ids.yaml")
	metrics := filepath.Join(dir, "advance.prom")
	check := func(query string) {
		const text = "seqd: %q\ndatabases: {a: %[1]q}\nsequences: {s: {keys: none, queries: {a: %s}}}"
		must.OK(j, os.WriteFile(file, fmt.Appendf(nil, text, dsn, query), 0o600))
		// The alerts show the result.
		_ = seqdserver.Cmd(j.Context(), "advance", file, "--check", "--prometheus-file", metrics).Run()
	}

	exporter := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, metrics)
	}))
	j.Cleanup(exporter.Close)

	check("SELECT 9")
	j.scrape(exporter.Listener.Addr().String())
	j.silent()

	check("SELECT 10")
	j.fires(alert{"SeqdStoredIDsAhead", "public.s in database postgres is behind the stored IDs"})
	check("SELECT id FROM nowhere")
	j.fires(alert{"SeqdStoredIDsUnchecked", "fails, hangs or no longer runs"})
	check("SELECT 9")
}
