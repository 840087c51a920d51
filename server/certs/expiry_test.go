package certs

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func keyOf(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func TestExpiryCoversChain(t *testing.T) {
	now := time.Now().UTC().Truncate(time.Second)

	// Names that differ only in case have the same subject, but different keys.
	cert := func(name, issuer string, days int) string {
		der, err := x509.CreateCertificate(rand.Reader,
			&x509.Certificate{
				Subject:               pkix.Name{CommonName: strings.ToLower(name)},
				NotAfter:              now.AddDate(0, 0, days),
				IsCA:                  name != "leaf",
				BasicConstraintsValid: true,
			},
			&x509.Certificate{Subject: pkix.Name{CommonName: strings.ToLower(issuer)}},
			keyOf(name).Public(), keyOf(issuer))
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: der}))
	}

	root := func(name string, days int) string { return cert(name, name, days) }
	der, err := x509.MarshalPKCS8PrivateKey(keyOf("leaf"))
	if err != nil {
		t.Fatal(err)
	}

	key := write(t, "key", pem.EncodeToMemory(&pem.Block{Type: keyBlock, Bytes: der}))
	for _, tt := range []struct {
		name, sent, cas string
		days            int
	}{
		{"leaf", "", root("ca", 90), 50},
		{"CA", "", root("ca", 1), 1},
		{"expired CA", "", root("ca", -1), -1},
		{"old CA in the bundle", "", root("CA", -1) + root("ca", 90), 50},
		{"new CA that is not used yet", "", root("CA", 90) + root("ca", 1), 1},
		{"renewed CA", root("ca", 1), root("ca", 1) + root("ca", 40) + root("ca", 2), 40},
		{"renewed CA that is not trusted", root("ca", 90), root("ca", 1) + root("other", 90), 1},
		{"intermediate", cert("ca", "top", 2), root("top", 90), 2},
		{"intermediate without a CA file", cert("ca", "top", 2) + root("other", 1), "", 2},
		{"CA above an intermediate", cert("ca", "top", 90), root("top", 3) + root("other", 90), 3},
		{"unneeded cross-signature", cert("ca", "top", 1), root("top", 1) + root("ca", 90), 50},
		{"cycle", cert("ca", "top", 90) + cert("top", "ca", 90), "", 50},
		{"CAs of the peers", "", root("old", 1) + root("new", 4), 4},
	} {
		t.Run(tt.name, func(t *testing.T) {
			files := Files{Cert: write(t, "cert", []byte(cert("leaf", "ca", 50)+tt.sent)), Key: key}
			if tt.cas != "" {
				files.ClientCA = write(t, "ca", []byte(tt.cas))
			}

			var log bytes.Buffer
			store, err := NewStore(files, "", slog.New(slog.NewTextHandler(&log, nil)))
			if err != nil {
				t.Fatal(err)
			}
			if got, want := store.Expiry(), now.AddDate(0, 0, tt.days); !got.Equal(want) {
				t.Errorf("Expiry() = %v, want %v", got, want)
			}

			expired := tt.days < 0
			if strings.Contains(log.String(), "has expired") != expired {
				t.Errorf("expired is %t, but the log has %q", expired, &log)
			}

			err = CheckNode(files.Cert, files.ClientCA, now)
			if expired && (err == nil || !strings.Contains(err.Error(), "renew that CA")) {
				t.Errorf("CheckNode: got %v, want an error about the CA", err)
			}
		})
	}
}
