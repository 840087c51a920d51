package status

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/peer"
	"seqd/server/certs"
)

// clusterTLS returns the configuration of a node with a certificate for one day, from a new CA.
func clusterTLS(t *testing.T) *tls.Config {
	set, err := certs.OpenSet(t.TempDir(), 1)
	must.OK(t, err)
	issued, err := set.Issue([]string{"127.0.0.1"}, true)
	must.OK(t, err)
	pair, err := tls.X509KeyPair(issued.CertPEM, issued.KeyPEM)
	must.OK(t, err)

	ca, err := os.ReadFile(set.Path(certs.CACert))
	must.OK(t, err)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)

	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: pool, ClientCAs: pool}
}

// An expired certificate stops only new connections, so it does not show whether the node serves.
func TestExpiredCertificateIsNoVerdict(t *testing.T) {
	valid := clusterTLS(t)
	late := valid.Clone() // This side finds the other's certificate expired.
	late.Time = func() time.Time { return time.Now().AddDate(0, 0, 3) }

	for _, c := range []struct {
		name       string
		node, tool *tls.Config
		want       string
	}{
		{"the node's has expired", valid, late, "unknown: could not get the status"},
		{"the tool's has expired", late, valid, "unknown: could not get the status"},
		{"another CA", valid, clusterTLS(t), "unavailable: could not get the status"},
	} {
		node, err := peer.Listen(peer.Config{
			Listen:   "127.0.0.1:0",
			TLS:      c.node,
			Identity: func() peer.Identity { return peer.Identity{NodeID: "a"} },
		})
		must.OK(t, err)
		tool, err := peer.Dialer(peer.Config{TLS: c.tool, Identity: func() peer.Identity { return peer.Identity{} }})
		must.OK(t, err)

		h := Check(t.Context(), tool, node.Addr())
		if h.Level != Unavailable || !strings.HasPrefix(h.String(), c.want) {
			t.Errorf("%s: %v, with the exit status %d", c.name, h, h.Level)
		}

		must.OK(t, tool.Close())
		must.OK(t, node.Close())
	}
}
