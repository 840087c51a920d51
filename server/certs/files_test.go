package certs

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/synctrace"
)

// write creates a temporary file from the concatenated pieces and returns its path.
func write(t *testing.T, name string, pieces ...[]byte) string {
	t.Helper()

	path := filepath.Join(t.TempDir(), name)
	var all []byte
	for _, p := range pieces {
		all = append(all, p...)
	}

	if err := os.WriteFile(path, all, 0o600); err != nil {
		t.Fatal(err)
	}

	return path
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// TestFilesFromWindows checks that byte order marks and CRLF line endings are accepted.
func TestFilesFromWindows(t *testing.T) {
	set := newSet(t)
	edited := func(name string) string {
		return write(t, name, []byte("\ufeff"+strings.ReplaceAll(string(read(t, set.Path(name))), "\n", "\r\n")))
	}
	if _, err := LoadPair(edited(ServerCert), edited(ServerKey)); err != nil {
		t.Error(err)
	}
	if _, err := LoadPool(edited(CACert)); err != nil {
		t.Error(err)
	}

	var wide []byte // UTF-16, as written by PowerShell's > operator
	for _, c := range append([]byte{}, read(t, set.Path(CACert))...) {
		wide = append(wide, c, 0)
	}

	if _, err := LoadPool(write(t, "wide.pem", []byte("\xff\xfe"), wide)); err != nil {
		t.Error(err)
	}
}

// TestRejectedFiles checks that each error names the invalid file and the problem.
func TestRejectedFiles(t *testing.T) {
	set := newSet(t)
	cert := set.Path(ServerCert)
	key := set.Path(ServerKey)
	authority := set.Path(CACert)
	certText := read(t, cert)
	keyText := read(t, key)
	authorityText := read(t, authority)

	der := func(text []byte) []byte {
		block, _ := pem.Decode(text)
		return block.Bytes
	}

	encrypted := pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte("secret")})
	old := pem.EncodeToMemory(&pem.Block{
		Type:    "RSA PRIVATE KEY",
		Bytes:   []byte("secret"),
		Headers: map[string]string{"Proc-Type": "4,ENCRYPTED", "DEK-Info": "AES-256-CBC,00"},
	})
	pfx := []byte{0x30, 0x07, 0x02, 0x01, 0x03, 0x30, 0x02, 0x05, 0x00}
	for _, c := range []struct{ cert, key, wrong, want string }{
		{write(t, "der.crt", der(certText)), key, "der.crt", "in DER"},
		{cert, write(t, "der.key", der(keyText)), "der.key", "in DER"},
		{write(t, "server.pfx", pfx), key, "server.pfx", "PKCS #12"},
		{write(t, "request.txt", []byte("to do")), key, "request.txt", "-----BEGIN"},
		{write(t, "empty.pem"), key, "empty.pem", "-----BEGIN"},
		{cert, write(t, "locked.key", encrypted), "locked.key", "encrypted"},
		{cert, write(t, "old.key", old), "old.key", "encrypted"},
		{write(t, "empty.pem"), key, "empty.pem", "is empty"},
		{write(t, "cut.pem", certText[:100]), key, "cut.pem", "truncated"},
		{write(t, "line.pem", []byte(strings.ReplaceAll(string(certText), "\n", " "))),
			key, "line.pem", "lost line breaks"},
		{write(t, "tls.crt", base64.StdEncoding.AppendEncode(nil, certText)), key, "tls.crt", "base64"},
		{cert, write(t, "id", pem.EncodeToMemory(&pem.Block{Type: "OPENSSH PRIVATE KEY", Bytes: []byte("x")})),
			"id", "SSH key"},
		{key, key, "server.key", "no certificate in"},
		{cert, cert, "server.pem", "no private key in"},
		{write(t, "turned.pem", authorityText, certText), key, "turned.pem",
			"wrong order: the key in " + key + " matches certificate number 2"},
		{authority, key, "ca.pem", "does not match"},
	} {
		_, err := LoadPair(c.cert, c.key)
		if err == nil || !strings.Contains(err.Error(), c.wrong) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, %s: %v", filepath.Base(c.cert), filepath.Base(c.key), err)
		}
	}

	if _, err := LoadPair(write(t, "chain.pem", certText, authorityText), key); err != nil {
		t.Errorf("LoadPair of a correctly ordered chain: %v", err)
	}

	_, err := LoadPool(write(t, "ca.der", der(authorityText)))
	if err == nil || !strings.Contains(err.Error(), "in DER") {
		t.Error(err)
	}

	broken := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("x")})
	if _, err := LoadPool(write(t, "some.pem", broken, authorityText)); err != nil {
		t.Errorf("LoadPool with one valid and one invalid CA certificate: %v", err)
	}

	_, err = LoadPool(write(t, "broken.pem", broken))
	if err == nil || !strings.Contains(err.Error(), "certificate 1") {
		t.Error(err)
	}
}

// TestExternalCA checks that certificates can be issued by a CA created with another tool, such as openssl, and
// with a key type that seqd does not generate.
func TestExternalCA(t *testing.T) {
	dir := t.TempDir()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}

	template := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: "office"},
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
		NotAfter:              time.Now().Add(time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}

	for name, block := range map[string]*pem.Block{
		CACert: {Type: "CERTIFICATE", Bytes: der},
		CAKey:  {Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)},
	} {
		if err := os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	set, err := OpenSet(dir, 30)
	if err != nil {
		t.Fatal(err)
	}

	cert, err := set.Server([]string{"db.example.org"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := cert.Verify(x509.VerifyOptions{Roots: set.pool(t), DNSName: "db.example.org"}); err != nil {
		t.Error(err)
	}
}

// If the certificate and key are swapped, the error must say so, rather than complain about the certificate file's
// permissions.
func TestSwappedFiles(t *testing.T) {
	set, err := OpenSet(t.TempDir(), 1)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := set.Server([]string{"db.example.org"}); err != nil {
		t.Fatal(err)
	}

	cert := set.Path(ServerCert)
	key := set.Path(ServerKey)
	if Swapped(cert, key) || Swapped(cert, cert) || !Swapped(key, cert) {
		t.Error("Swapped must be true only when the key and the certificate are exchanged")
	}

	_, err = NewStore(Files{Cert: key, Key: cert}, "x", slog.New(slog.DiscardHandler))
	if err == nil || !strings.Contains(err.Error(), "swapped") {
		t.Errorf("swapped files: %v", err)
	}
}

func TestCheckNode(t *testing.T) {
	set := newSet(t)
	now := time.Now()
	_, name, _, err := set.Node([]string{"192.0.2.1"})
	if err != nil {
		t.Fatal(err)
	}

	node := set.Path(name)
	ca := set.Path(CACert)
	if err := CheckNode(node, ca, now); err != nil {
		t.Error(err)
	}

	for want, err := range map[string]error{
		"expired at":             CheckNode(node, ca, now.AddDate(20, 0, 0)),
		"not valid until":        CheckNode(node, ca, now.AddDate(0, 0, -1)),
		"which is not a CA in":   CheckNode(node, newSet(t).Path(CACert), now),
		"not a node certificate": CheckNode(set.Path(ServerCert), ca, now),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// An expired server certificate must not prevent a start, because some clients do not verify it.
func TestExpiredServerCertificate(t *testing.T) {
	set := newSet(t)
	set.Days = -1
	if _, err := set.Server([]string{"192.0.2.1"}); err != nil {
		t.Fatal(err)
	}

	var log strings.Builder
	_, err := NewStore(set.files(), alpn, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil || !strings.Contains(log.String(), "expired at") {
		t.Errorf("%v, %q", err, &log)
	}
}

func TestSyncsOfReplace(t *testing.T) {
	synctrace.Check(t, `
		+.new-N sync .new-N
		-.new-N +key sync .`,
		func(dir string) func() error {
			return func() error { return Replace(filepath.Join(dir, "key"), []byte("secret"), 0o600) }
		})
}
