package auth

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/server"
)

// TestSignatureUnknownToClient checks that pgx can log in when the server offers channel binding for a certificate
// whose signature algorithm pgx does not know.
func TestSignatureUnknownToClient(t *testing.T) {
	r := start(t, "host all all all scram-sha-256", "", func(c *server.Config) {
		config := c.Wire.TLS().Clone()
		own := config.Certificates[0]

		// Change the algorithm from ECDSA with SHA-256 to ECDSA with SHA-224. The client does not verify the signature.
		const ecdsa = "\x2a\x86\x48\xce\x3d\x04\x03"
		der := bytes.ReplaceAll(own.Certificate[0], []byte(ecdsa+"\x02"), []byte(ecdsa+"\x01"))
		leaf, err := x509.ParseCertificate(der)
		if err != nil || leaf.SignatureAlgorithm != x509.UnknownSignatureAlgorithm {
			t.Fatalf("could not change the signature algorithm: %v", err)
		}

		config.Certificates = []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: own.PrivateKey, Leaf: leaf}}
		c.Wire.TLS = func() *tls.Config { return config }
	})

	conn, err := pgconn.Connect(t.Context(),
		fmt.Sprintf("host=127.0.0.1 port=%d user=joe password=secret sslmode=require", r.addr.Port))
	if err != nil {
		t.Fatal(err)
	}

	_ = conn.Close(t.Context())
}
