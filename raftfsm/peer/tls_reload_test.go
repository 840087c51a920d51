package peer

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
)

func TestAnonymousUsesReloadedCertificates(t *testing.T) {
	config := func() *tls.Config {
		return &tls.Config{
			RootCAs:      x509.NewCertPool(),
			ClientCAs:    x509.NewCertPool(),
			Certificates: make([]tls.Certificate, 1),
		}
	}

	port := listen(t, node("a"), withTLS(config()))
	reloaded := config()
	if err := port.SetTLS(reloaded); err != nil {
		t.Fatal(err)
	}

	anonymous, err := port.Anonymous()
	if err != nil {
		t.Fatal(err)
	}
	defer anonymous.Close()

	if anonymous.clientTLS(port.Addr()).RootCAs != reloaded.RootCAs {
		t.Error("the anonymous transport has the certificates from before the reload")
	}
}
