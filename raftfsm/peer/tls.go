package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"strings"
)

// SetTLS replaces Config.TLS for new connections, both incoming and outgoing. Established connections stay open. The
// Transport must have been created with TLS.
func (t *Transport) SetTLS(c *tls.Config) error {
	if c.RootCAs == nil || c.ClientCAs == nil || (len(c.Certificates) == 0 && c.GetCertificate == nil) {
		// Without an explicit CA, crypto/tls would use the system's CAs and accept any publicly issued certificate.
		return errors.New("cluster TLS requires both a node certificate and a CA certificate")
	}

	c = c.Clone()
	c.ClientAuth = tls.RequireAndVerifyClientCert
	c.InsecureSkipVerify = false
	c.MinVersion = tls.VersionTLS13
	t.tls.Store(c)

	return nil
}

// IsExpiry reports whether either side of a TLS handshake has rejected a certificate for its period of validity. The
// other side's verdict arrives as an alert, whose type crypto/tls does not export.
func IsExpiry(err error) bool {
	if err == nil {
		return false
	}

	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return (ok && invalid.Reason == x509.Expired) || strings.Contains(err.Error(), "tls: expired certificate")
}
