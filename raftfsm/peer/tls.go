package peer

import (
	"crypto/tls"
	"errors"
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
