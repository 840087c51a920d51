package connstrings

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
)

// certificate is a certificate with its private key. By default it has a common name but no alternative names, like
// those that PostgreSQL's manual creates.
type certificate struct {
	*x509.Certificate
	key *ecdsa.PrivateKey
}

// issue returns a certificate that the CA has signed. Without a CA, it returns a new one.
func issue(t *testing.T, ca *certificate, name string, serial int64, alternativeNames ...string) *certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.OK(t, err)
	c := &certificate{
		key: key,
		Certificate: &x509.Certificate{
			SerialNumber:          big.NewInt(serial),
			Subject:               pkix.Name{CommonName: name},
			DNSNames:              alternativeNames,
			NotBefore:             time.Now().Add(-time.Hour),
			NotAfter:              time.Now().Add(time.Hour),
			BasicConstraintsValid: true,
		},
	}
	if ca == nil {
		ca = c
		c.IsCA = true
		c.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	}

	der, err := x509.CreateCertificate(rand.Reader, c.Certificate, ca.Certificate, key.Public(), ca.key)
	must.OK(t, err)
	c.Certificate, err = x509.ParseCertificate(der)
	must.OK(t, err)

	return c
}

// constrained returns the same CA, limited to the names of another domain.
func (c *certificate) constrained(t *testing.T) *certificate {
	template := *c.Certificate
	template.PermittedDNSDomains = []string{"example.com"}
	der, err := x509.CreateCertificate(rand.Reader, &template, &template, c.key.Public(), c.key)
	must.OK(t, err)
	return &certificate{Certificate: &x509.Certificate{Raw: der}}
}

func encode(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func (c *certificate) text() string { return encode("CERTIFICATE", c.Raw) }

func (c *certificate) keyText(t *testing.T) string {
	der, err := x509.MarshalPKCS8PrivateKey(c.key)
	must.OK(t, err)
	return encode("PRIVATE KEY", der)
}

// revoke returns the CA's revocation list with one serial number.
func (c *certificate) revoke(t *testing.T, serial int64) string {
	before := time.Now().Add(-time.Hour)
	der, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number:     big.NewInt(1),
		ThisUpdate: before,
		NextUpdate: c.NotAfter,
		RevokedCertificateEntries: []x509.RevocationListEntry{{
			SerialNumber:   big.NewInt(serial),
			RevocationTime: before,
		}},
	}, c.Certificate, c.key)
	must.OK(t, err)
	return encode("X509 CRL", der)
}
