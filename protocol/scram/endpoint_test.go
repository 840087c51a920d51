package scram

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"os"
	"testing"
)

// TestEndPoint checks the hash function for certificates that OpenSSL created with its default parameters.
func TestEndPoint(t *testing.T) {
	for name, function := range map[string]crypto.Hash{
		"rsa-pss-sha1": crypto.SHA256, "rsa-pss-sha256": crypto.SHA256, "rsa-pss-sha384": crypto.SHA384,
		"rsa-sha1": crypto.SHA256, "rsa-sha3-256": crypto.SHA3_256,
		"ec-sha224": crypto.SHA224, "ec-sha512": crypto.SHA512, "ed-none": 0,
	} {
		text, err := os.ReadFile("testdata/certificates/" + name + ".pem")
		if err != nil {
			t.Fatal(err)
		}

		block, _ := pem.Decode(text)
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}

		var want []byte
		if function != 0 {
			h := function.New()
			h.Write(block.Bytes)
			want = h.Sum(nil)
		}

		got := EndPoint(certificate)
		if !bytes.Equal(got, want) || (Mechanisms(got)[0] == SHA256Plus) != (want != nil) {
			t.Errorf("%s: got %x and %v, want %x", name, got, Mechanisms(got), want)
		}
	}

	if EndPoint(nil) != nil || EndPoint(&x509.Certificate{Raw: []byte("x")}) != nil {
		t.Error("got binding data for a missing or malformed certificate")
	}
}
