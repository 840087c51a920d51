package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"strings"
	"time"

	"seqd/protocol/textfile"
)

// LoadPair loads a certificate, followed by any intermediate certificates, and its private key. Its errors name the
// file and suggest a fix.
func LoadPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := readPEMFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}

	key, err := readPEMFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}

	pair, err := tls.X509KeyPair(cert.text, key.text)
	if err == nil {
		return pair, nil
	}

	chain, wrong := cert.certificates()
	if wrong == nil {
		wrong = key.holdsKey()
	}
	if wrong != nil {
		return tls.Certificate{}, wrong
	}

	for i, c := range chain {
		one := pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: c.Raw})
		if _, err := tls.X509KeyPair(one, key.text); err == nil {
			return tls.Certificate{}, fmt.Errorf("the certificates in %s are in the wrong order: the key in %s matches certificate number %d (%s). Put that certificate first, and follow each certificate with its issuer",
				certFile, keyFile, i+1, c.Subject)
		}
	}

	if strings.Contains(err.Error(), "does not match") {
		return tls.Certificate{}, fmt.Errorf("the key in %s does not match the certificate in %s (%s)",
			keyFile, certFile, chain[0].Subject)
	}

	return tls.Certificate{}, fmt.Errorf("%s, %s: %w", certFile, keyFile, err)
}

// Swapped reports whether the two files were given in the wrong order: certFile contains a key but no certificate,
// and keyFile contains a certificate but no key.
func Swapped(certFile, keyFile string) bool {
	cert, err1 := readPEMFile(certFile)
	key, err2 := readPEMFile(keyFile)
	if err1 != nil || err2 != nil {
		return false
	}

	_, noCert := cert.certificates()
	_, isCert := key.certificates()
	return noCert != nil && isCert == nil && cert.holdsKey() == nil && key.holdsKey() != nil
}

// LoadPool loads CA certificates from a file. It skips certificates that Go cannot parse, which system CA bundles
// often contain, and fails only if none can be parsed.
func LoadPool(file string) (*x509.CertPool, error) {
	f, err := readPEMFile(file)
	if err != nil {
		return nil, err
	}

	pool := x509.NewCertPool()
	if pool.AppendCertsFromPEM(f.text) {
		return pool, nil
	}
	if _, err := f.certificates(); err != nil {
		return nil, err
	}

	return nil, fmt.Errorf("no certificate in %s", file)
}

// CheckComplete returns an error if a file has a truncated PEM block, which LoadPool and LoadPair would skip.
func CheckComplete(file string) error {
	f, err := readPEMFile(file)
	if err == nil && strings.Count("\n"+string(f.text), "\n-----BEGIN ") > len(f.blocks) {
		err = fmt.Errorf("%s contains an incomplete certificate; copy the file again", file)
	}
	return err
}

// PEM block types.
const (
	certificateBlock  = "CERTIFICATE"
	keyBlock          = "PRIVATE KEY" // also matched as a suffix, as in "RSA PRIVATE KEY"
	encryptedKeyBlock = "ENCRYPTED PRIVATE KEY"
)

// pemFile is a parsed PEM file.
type pemFile struct {
	name   string
	text   []byte
	blocks []*pem.Block // never empty
}

func readPEMFile(name string) (*pemFile, error) {
	content, err := os.ReadFile(name)
	if err != nil {
		return nil, unreadable(name, err)
	}

	text, err := textfile.DecodeShared(content)
	if err != nil {
		return nil, notPEM(name, content, err.Error()+"; ")
	}

	f := &pemFile{name: name, text: text}
	for block, rest := pem.Decode(f.text); block != nil; block, rest = pem.Decode(rest) {
		f.blocks = append(f.blocks, block)
	}

	if len(f.blocks) == 0 {
		return nil, notPEM(name, content, damage(string(text)))
	}

	return f, nil
}

// unreadable adds advice to the error from opening a file, if the cause is a missing permission.
func unreadable(name string, err error) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}

	who := strconv.Itoa(os.Geteuid())
	if u, err := user.LookupId(who); err == nil {
		who = u.Username
	}

	return fmt.Errorf("user %s cannot read %s: %w. For an administrative command, use sudo. For a server, change the owner of the file and its directory to the user that runs seqd",
		who, name, fs.ErrPermission)
}

// Leaf returns the first certificate in a file.
func Leaf(file string) (*x509.Certificate, error) {
	f, err := readPEMFile(file)
	if err != nil {
		return nil, err
	}

	chain, err := f.certificates()
	if err != nil {
		return nil, err
	}

	return chain[0], nil
}

// Current returns an error if a certificate, which was read from the named file, is not valid at the given time.
func Current(cert *x509.Certificate, file string, now time.Time) error {
	switch {
	case now.After(cert.NotAfter):
		return fmt.Errorf("the certificate in %s expired at %s; renew it",
			file, cert.NotAfter.UTC().Format(time.RFC3339))
	case now.Before(cert.NotBefore):
		return fmt.Errorf("the certificate in %s is not valid until %s; check this machine's clock",
			file, cert.NotBefore.UTC().Format(time.RFC3339))
	}

	return nil
}

// CheckNode returns the reason why nodes that trust the CAs in caFile would reject the certificate in certFile. It
// returns nil if a file cannot be loaded, because LoadPair and LoadPool report that.
func CheckNode(certFile, caFile string, now time.Time) error {
	f, err := readPEMFile(certFile)
	if err != nil {
		return nil
	}

	chain, err := f.certificates()
	roots, _ := LoadPool(caFile)
	if err != nil || roots == nil {
		return nil
	}
	if err := Current(chain[0], certFile, now); err != nil {
		return err
	}

	options := x509.VerifyOptions{
		Roots:         roots,
		Intermediates: x509.NewCertPool(),
		CurrentTime:   now,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}

	usage := "clientAuth"
	_, err = chain[0].Verify(options)
	if err == nil {
		usage = "serverAuth"
		options.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
		_, err = chain[0].Verify(options)
	}

	var invalid x509.CertificateInvalidError
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("the certificate in %s was issued by %q, which is not a CA in %s; check that both files are meant for the cluster port, "+
			"which uses a different CA than SQL clients do", certFile, chain[0].Issuer, caFile)
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return fmt.Errorf("the certificate in %s is not a node certificate, because it lacks the extended key usage %s; "+
			"create one with seqd cert --cluster-node", certFile, usage)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Errorf("the certificate in %s depends on the CA %q, which is not valid now (%s); renew that CA",
			certFile, invalid.Cert.Subject, invalid.Detail)
	}

	return fmt.Errorf("the certificate in %s cannot be verified with %s: %w", certFile, caFile, err)
}

// notPEM returns the error for a file that is not in PEM format. If it recognizes the actual format, the error
// explains how to convert it. Otherwise it includes cause, which has the form of a result of damage.
func notPEM(name string, content []byte, cause string) error {
	if certificates, err := x509.ParseCertificates(content); err == nil && len(certificates) > 0 {
		return fmt.Errorf("%s is a certificate in DER format; convert it to PEM with: openssl x509 -inform der -in %s -out NEW", name, name)
	}

	_, err8 := x509.ParsePKCS8PrivateKey(content)
	_, err1 := x509.ParsePKCS1PrivateKey(content)

	_, errEC := x509.ParseECPrivateKey(content)
	if err8 == nil || err1 == nil || errEC == nil {
		return fmt.Errorf("%s is a private key in DER format; convert it to PEM with: openssl pkey -inform der -in %s -out NEW", name, name)
	}

	var pfx struct {
		Version  int
		Contents asn1.RawValue
		MAC      asn1.RawValue `asn1:"optional"`
	}
	if _, err := asn1.Unmarshal(content, &pfx); err == nil && pfx.Version == 3 {
		return fmt.Errorf("%s is a PKCS #12 file; convert it to PEM with: openssl pkcs12 -nodes -in %s -out NEW",
			name, name)
	}

	return fmt.Errorf("no certificate or key in %s: %sexpected PEM format, with a line such as -----BEGIN CERTIFICATE-----",
		name, cause)
}

// damage describes how text that was meant to be PEM was damaged, in a form that can precede another clause. It
// returns "" if the text does not resemble PEM.
func damage(text string) string {
	decoded, _ := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	switch {
	case strings.TrimSpace(text) == "":
		return "the file is empty; "
	case strings.Contains(string(decoded), "-----BEGIN"):
		return "the file is encoded in base64, as in a Kubernetes secret (decode it with base64 -d); "
	case !strings.Contains(text, "-----BEGIN"):
		return ""
	case !strings.Contains(text, "-----END"):
		return "the file is truncated and has no -----END line; "
	}

	return "the text is damaged, for example by indentation or lost line breaks; "
}

// certificates returns the file's certificates in order. It returns an error if there are none.
func (f *pemFile) certificates() ([]*x509.Certificate, error) {
	var found []*x509.Certificate
	for _, b := range f.blocks {
		if b.Type != certificateBlock {
			continue
		}
		c, err := x509.ParseCertificate(b.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: certificate %d: %w", f.name, len(found)+1, err)
		}
		found = append(found, c)
	}

	if len(found) == 0 {
		return nil, fmt.Errorf("no certificate in %s; it contains only: %s", f.name, f.types())
	}

	return found, nil
}

// holdsKey returns an error unless the file contains an unencrypted private key.
func (f *pemFile) holdsKey() error {
	for _, b := range f.blocks {
		switch {
		case b.Type == encryptedKeyBlock || strings.Contains(b.Headers["Proc-Type"], "ENCRYPTED"):
			return fmt.Errorf("%s is encrypted, and the server cannot prompt for a passphrase; "+
				"remove the passphrase with: openssl pkey -in %s -out NEW", f.name, f.name)
		case b.Type == "OPENSSH "+keyBlock:
			return fmt.Errorf("%s is an SSH key, not the private key of a TLS certificate", f.name)
		case strings.HasSuffix(b.Type, keyBlock):
			return nil
		}
	}

	return fmt.Errorf("no private key in %s; it contains only: %s", f.name, f.types())
}

func (f *pemFile) types() string {
	types := make([]string, len(f.blocks))
	for i, b := range f.blocks {
		types[i] = b.Type
	}
	return strings.Join(types, ", ")
}
