package e2e

import (
	"io"
	"net/http"
	"regexp"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// awaitAdminPage polls a path of the node's admin port until it has the given status and matches the pattern.
func awaitAdminPage(t *testing.T, s *seqdserver.Server, path string, status int, pattern string) (page string) {
	t.Helper()

	var code int
	var body []byte
	for range seqdserver.Attempts() {
		r, err := http.Get("http://" + s.AdminAddr() + path)
		must.OK(t, err)
		body, err = io.ReadAll(r.Body)
		_ = r.Body.Close()
		must.OK(t, err)

		code = r.StatusCode
		if code == status && regexp.MustCompile(pattern).Match(body) {
			return string(body)
		}
	}

	t.Fatalf("%s: want status %d and %q, got status %d and:\n%s", path, status, pattern, code, body)
	return ""
}

// TestOfflineAdminPort checks the metrics, the readiness checks and the console of an idle node while the other
// nodes fail.
func TestOfflineAdminPort(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVotersWith(t, seqdserver.ClusterOptions{Args: []string{"--admin-listen", "127.0.0.1:0"}})
	conn := sqltest.Connect(t, c.DSN(0))
	conn.Exec("CREATE SEQUENCE s; SECURITY LABEL FOR seqd ON SEQUENCE s IS 'order=node offline=1h'")
	const anHour = `(?m)^seqd_sequence_offline_remaining_seconds\{database="postgres",schema="public",sequence="s"\} 3\d\d\d\b`
	for _, node := range c.Nodes {
		awaitAdminPage(t, node, "/metrics", 200, anHour)
	}

	idle := c.Nodes[2]

	must.OK(t, c.Kill9(1))
	conn.Exec("CREATE SEQUENCE dropped; SECURITY LABEL FOR seqd ON SEQUENCE dropped IS 'order=node offline=1h'")
	dropped := make(chan error, 1)
	go func() { dropped <- conn.TryExec("DROP SEQUENCE dropped") }() // Waits for the killed node.

	awaitAdminPage(t, idle, "/metrics", 200, `(?m)^seqd_offline_unconfirmed_changes 1$`)

	must.OK(t, c.Kill9(0))
	<-dropped
	awaitAdminPage(t, idle, "/readyz", 503, `^no quorum`)
	awaitAdminPage(t, idle, "/readyz?offline", 200, `^ok: can serve offline sequences for 5\dm\S+; no quorum`)
	awaitAdminPage(t, idle, "/healthz", 200, `^ok`)
	awaitAdminPage(t, idle, "/console", 200, `This node can serve its offline sequences for another 5\d min`)
}
