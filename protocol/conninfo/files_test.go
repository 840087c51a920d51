package conninfo

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"os"
	"strings"
	"testing"
	"unicode/utf16"

	"seqd/cmd/e2e/harness/must"
)

// TestEncodingsOfFiles saves each of the files that a connection needs in each encoding.
func TestEncodingsOfFiles(t *testing.T) {
	inHome(t, "")
	t.Chdir(os.Getenv("HOME"))

	cert, key := selfSigned(t)
	files := map[string]string{
		".pg_service.conf": "[s]\nhost=127.0.0.1\nsslmode=verify-ca\nsslrootcert=ca\nsslcert=cert\nsslkey=key\n",
		".pgpass":          "127.0.0.1:*:*:*:secret\n",
		"ca":               cert,
		"cert":             cert,
		"key":              key,
	}
	wide := func(text string) string {
		b, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text)))
		return string(b)
	}

	for name, text := range files {
		must.OK(t, os.WriteFile(name, []byte(text), 0o600))
	}

	for name, text := range files {
		must.OK(t, os.WriteFile(name, []byte(wide(text)), 0o600))
		_, err := Parse("service=s")
		if err == nil || !strings.Contains(err.Error(), name+": line 1: the file contains a zero") {
			t.Errorf("%s in UTF-16 without a mark: got %v", name, err)
		}

		for _, saved := range []string{"\ufeff" + text, wide("\ufeff" + text), "# f\xfcr psql\n" + text} {
			must.OK(t, os.WriteFile(name, []byte(saved), 0o600))
			p, err := Parse("service=s")
			must.OK(t, err)
			c, err := p.Config(p.Hosts[0])
			must.OK(t, err)

			if c.Password != "secret" || len(c.TLSConfig.Certificates) != 1 {
				t.Errorf("%s that starts with %q: the password or the certificate is missing", name, saved[:3])
			}
		}
	}
}

func TestEncryptedKey(t *testing.T) {
	inHome(t, "")
	t.Chdir(os.Getenv("HOME"))

	cert, key := selfSigned(t)
	block, _ := pem.Decode([]byte(key))
	//lint:ignore SA1019 This is the format of openssl rsa -traditional.
	block, err := x509.EncryptPEMBlock(rand.Reader, block.Type, block.Bytes, []byte("right"), x509.PEMCipherAES128)
	must.OK(t, err)
	must.OK(t, os.WriteFile("both", append(pem.EncodeToMemory(block), cert...), 0o600))

	for rest, works := range map[string]bool{
		"sslpassword=right": true, "sslpassword=wrong": false, "": false, "sslmode=disable": true,
	} {
		if _, err := Parse("host=127.0.0.1 sslcert=both sslkey=both " + rest); (err == nil) != works {
			t.Errorf("%q: got %v, want success=%t", rest, err, works)
		}
	}
}

// selfSigned returns a certificate and its key in PEM format.
func selfSigned(t *testing.T) (cert, key string) {
	public, private, err := ed25519.GenerateKey(nil)
	must.OK(t, err)
	certDER, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	must.OK(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	must.OK(t, err)

	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}
