package main

import (
	"crypto/x509"
	"encoding/pem"
	"testing"

	"golang.org/x/crypto/x509roots/fallback/bundle"

	"seqd/cmd/e2e/harness/must"
)

func TestPublicRoots(t *testing.T) {
	names := map[string]bool{}
	included := map[string]bool{}
	for block, rest := pem.Decode(publicRoots()); block != nil; block, rest = pem.Decode(rest) {
		certificate, err := x509.ParseCertificate(block.Bytes)
		must.OK(t, err)

		names[certificate.Subject.CommonName] = true
		included[string(block.Bytes)] = true
	}

	// Managed services depend on these CAs, so an update of the module must not drop one unnoticed.
	for _, name := range []string{"ISRG Root X1", "DigiCert Global Root G2", "Amazon Root CA 1"} {
		if !names[name] {
			t.Errorf("%s is missing", name)
		}
	}

	for root := range bundle.Roots() {
		if root.Constraint != nil && included[string(root.Certificate)] {
			t.Error("a CA is included without its constraint")
		}
	}
}
