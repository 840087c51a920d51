package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/server/certs"
)

// nodeCertificate returns a certificate for a host from a new CA, and that CA's certificate.
func nodeCertificate(t *testing.T, host string, days int) (certs.Issued, []byte) {
	t.Helper()

	set, err := certs.OpenSet(t.TempDir(), days)
	must.OK(t, err)
	issued, err := set.Issue([]string{host}, true)
	must.OK(t, err)
	ca, err := os.ReadFile(set.Path(certs.CACert))
	must.OK(t, err)

	return issued, ca
}

// reloadUntil sends SIGHUP, and waits until the server has logged a text the given number of times in total.
func reloadUntil(t *testing.T, s *seqdserver.Server, text string, times int) {
	t.Helper()

	must.OK(t, syscall.Kill(s.PID(), syscall.SIGHUP))
	for range seqdserver.Attempts() {
		if strings.Count(s.Tail(), text) >= times {
			return
		}
	}

	t.Fatalf("the server did not log %q after SIGHUP:\n%s", text, s.Tail())
}

// TestClusterCertificateRotation replaces the CA and the certificates of a running cluster, as the manual describes.
func TestClusterCertificateRotation(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	certFile := filepath.Join(dir, "cert")
	keyFile := filepath.Join(dir, "key")
	caFile := filepath.Join(dir, "ca")
	install := func(cert, key certs.Issued, cas ...[]byte) {
		must.OK(t, errors.Join(os.WriteFile(certFile, cert.CertPEM, 0o600), os.WriteFile(keyFile, key.KeyPEM, 0o600),
			os.WriteFile(caFile, slices.Concat(cas...), 0o600)))
	}

	old, oldCA := nodeCertificate(t, "127.0.0.1", 1)
	next, nextCA := nodeCertificate(t, "127.0.0.1", 30)
	misnamed, misnamedCA := nodeCertificate(t, "127.0.0.2", 60)
	install(old, old, oldCA)
	flags := []string{"--cluster-cert", certFile, "--cluster-key", keyFile, "--cluster-ca", caFile}
	c := startVotersWith(t, seqdserver.ClusterOptions{
		DataDir:     t.TempDir(),
		CommandArgs: flags,
		Args:        append([]string{"--admin-listen", "127.0.0.1:0"}, flags...),
	})
	first := c.Nodes[0]

	reloadAll := func(step int) {
		for _, node := range c.Nodes {
			reloadUntil(t, node, `"certificates were reloaded" for=cluster`, step)
		}
	}

	install(old, old, oldCA, nextCA)
	reloadAll(1)
	install(next, next, oldCA, nextCA)
	reloadAll(2)
	install(next, next, nextCA)
	reloadAll(3)

	// The node keeps its certificates after each of these mistakes.
	install(next, old, nextCA)
	reloadUntil(t, first, "does not match the certificate", 1)
	install(next, next)
	reloadUntil(t, first, "the file is empty", 1)
	install(misnamed, misnamed, misnamedCA)
	reloadUntil(t, first, "must include this node's host name", 1)
	install(next, next, nextCA, oldCA[:len(oldCA)/2])
	reloadUntil(t, first, "contains an incomplete certificate", 1)
	install(old, old, nextCA)
	reloadUntil(t, first, "which is not a CA in", 1)
	expiry := strconv.FormatFloat(float64(next.Cert.NotAfter.Unix()), 'g', -1, 64)
	awaitAdminPage(t, first, "/metrics", 200, regexp.QuoteMeta(`expiry_timestamp_seconds{for="cluster"} `+expiry))

	if _, err := c.Status(0); err == nil {
		t.Error("the node accepts a certificate from the removed CA")
	}

	// A restarted node knows only the new CA, and needs new connections in both directions.
	install(next, next, nextCA)
	must.OK(t, errors.Join(c.Stop(2), c.Restart(2), c.AwaitVoters()))
	sqltest.Connect(t, c.Nodes[2].DSN()).Exec("CREATE SEQUENCE s; SELECT nextval('s')")
}
