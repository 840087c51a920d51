package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// File names in the directory of a Set.
const (
	CACert     = "ca.pem"
	CAKey      = "ca.key"
	ServerCert = "server.pem"
	ServerKey  = "server.key"
	RulesFile  = "pg_hba.conf" // Authentication rules that the operator wants in the bundles; a Set never writes it.
)

// NodesDir is the subdirectory for the certificates of cluster nodes. Node certificates have their own CA, separate
// from the CA for clients. This is because any node certificate gives full control of the cluster.
const NodesDir = "cluster"

// authorityYears is the validity period of a new CA certificate, in years.
const authorityYears = 10

// Set is a directory that contains a certificate authority (CA) and the certificates that it has signed.
type Set struct {
	Dir  string
	Days int // validity period of new certificates, in days
	// Created is true if OpenSet created a new CA.
	Created bool

	cert *x509.Certificate
	key  crypto.Signer
}

// OpenSet loads the CA in dir, or creates one if there is none.
func OpenSet(dir string, days int) (*Set, error) {
	s := &Set{Dir: dir, Days: days}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}

	there := 0
	for _, name := range []string{CACert, CAKey} {
		if _, err := os.Stat(s.Path(name)); err == nil {
			there++
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}

	switch there {
	case 0:
		return s, s.create()
	case 1:
		return nil, fmt.Errorf("the CA needs both %s and %s, but one is missing from %s; restore the missing file, because existing clients would not trust a new CA. "+
			"If the certificates came from a bundle, create new bundles on the machine that has the CA",
			CACert, CAKey, dir)
	}

	return s, s.load()
}

// Path returns the path of the named file in the set's directory.
func (s *Set) Path(name string) string { return filepath.Join(s.Dir, name) }

func (s *Set) load() error {
	pair, err := LoadPair(s.Path(CACert), s.Path(CAKey))
	if err != nil {
		return err
	}

	var ok bool
	s.key, ok = pair.PrivateKey.(crypto.Signer)
	if !ok {
		return fmt.Errorf("the key in %s cannot be used for signing", s.Path(CAKey))
	}

	s.cert = pair.Leaf
	if s.cert.BasicConstraintsValid && !s.cert.IsCA {
		return fmt.Errorf("the certificate in %s is not a CA certificate, so it cannot sign others", s.Path(CACert))
	}
	if time.Now().After(s.cert.NotAfter) {
		return fmt.Errorf("the CA in %s expired on %s; to create a new CA, choose another directory",
			s.Path(CACert), s.cert.NotAfter.Format(time.DateOnly))
	}

	return nil
}

func (s *Set) create() error {
	s.Created = true
	name := make([]byte, 4)
	rand.Read(name) // never fails

	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: fmt.Sprintf("seqd authority %x", name)},
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}

	key, err := newKey()
	if err != nil {
		return err
	}

	template.NotAfter = time.Now().AddDate(authorityYears, 0, 0)
	s.key = key

	s.cert, err = s.sign(template, template, key)
	if err != nil {
		return err
	}

	return s.write(CACert, CAKey, s.cert, key)
}

// Server issues a server certificate for the given host names and IP addresses, replacing any existing one.
func (s *Set) Server(hosts []string) (*x509.Certificate, error) {
	cert, _, err := s.issue(forHosts(hosts, x509.ExtKeyUsageServerAuth), ServerCert, ServerKey)
	return cert, err
}

// Node issues a certificate for a cluster node with the given host names and IP addresses. It is valid for both
// client and server authentication, because nodes connect to each other. The files are named after the first host.
func (s *Set) Node(hosts []string) (cert *x509.Certificate, certFile, keyFile string, err error) {
	name := FileName(hosts[0])
	certFile = name + ".pem"
	keyFile = name + ".key"
	if certFile == CACert {
		return nil, "", "", fmt.Errorf("node %q: the file name %s is reserved for the CA. A node's certificate file is named after its first host, so list a different host name or an IP address first",
			hosts[0], certFile)
	}

	cert, _, err = s.issue(forHosts(hosts, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth), certFile, keyFile)
	return cert, certFile, keyFile, err
}

// FileName returns the name, without an extension, of the files that belong to a host. It avoids colons, because
// scp would parse the text before a colon as a host name.
func FileName(host string) string { return strings.ReplaceAll(host, ":", "_") }

// Issued is a new certificate and its private key, which have not been written to files.
type Issued struct {
	Cert            *x509.Certificate
	CertPEM, KeyPEM []byte
}

// Issue is like Server, or like Node if node is true, but returns the certificate and key instead of saving them.
func (s *Set) Issue(hosts []string, node bool) (Issued, error) {
	template := forHosts(hosts, x509.ExtKeyUsageServerAuth)
	if node {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	}

	cert, key, err := s.signNewKey(template)
	if err != nil {
		return Issued{}, err
	}

	return encode(cert, key)
}

func encode(cert *x509.Certificate, key *ecdsa.PrivateKey) (Issued, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return Issued{
		Cert:    cert,
		CertPEM: pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: cert.Raw}),
		KeyPEM:  pem.EncodeToMemory(&pem.Block{Type: keyBlock, Bytes: der}),
	}, err
}

// Hosts returns the host names and IP addresses for which a certificate is valid.
func Hosts(cert *x509.Certificate) []string {
	all := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		all = append(all, ip.String())
	}
	return all
}

// WithLoopback returns the given host names plus localhost and the loopback addresses, without duplicates.
func WithLoopback(given []string) (names []string) {
	for _, name := range append(slices.Clone(given), "localhost", "127.0.0.1", "::1") {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func forHosts(hosts []string, usage ...x509.ExtKeyUsage) *x509.Certificate {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: hosts[0]}, ExtKeyUsage: usage}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}

	return template
}

// Client issues a client certificate for user, and writes it to <user>.pem and <user>.key. It also writes the key
// to <user>.pk8, in the PKCS #8 DER format that the JDBC driver requires.
func (s *Set) Client(user string) (*x509.Certificate, error) {
	if user == "" || user != filepath.Base(user) || user[0] == '.' {
		return nil, fmt.Errorf("client %q: the name must be a valid file name that does not start with a dot", user)
	}

	for _, taken := range []string{CACert, ServerCert} {
		if user+".pem" == taken {
			return nil, fmt.Errorf("client %q: the client's certificate would be written to %s, but that file name is reserved for the CA or the server; choose another client name", user, taken)
		}
	}

	cert, key, err := s.issue(&x509.Certificate{
		Subject:     pkix.Name{CommonName: user},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, user+".pem", user+".key")
	if err != nil {
		return nil, err
	}

	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}

	return cert, Replace(s.Path(user+".pk8"), der, 0o600)
}

func (s *Set) issue(
	template *x509.Certificate, certFile, keyFile string,
) (*x509.Certificate, *ecdsa.PrivateKey, error) {
	cert, key, err := s.signNewKey(template)
	if err != nil {
		return nil, nil, err
	}
	return cert, key, s.write(certFile, keyFile, cert, key)
}

func (s *Set) signNewKey(template *x509.Certificate) (*x509.Certificate, *ecdsa.PrivateKey, error) {
	key, err := newKey()
	if err != nil {
		return nil, nil, err
	}

	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.NotAfter = time.Now().AddDate(0, 0, s.Days)
	if template.NotAfter.After(s.cert.NotAfter) {
		template.NotAfter = s.cert.NotAfter
	}

	cert, err := s.sign(template, s.cert, key)
	return cert, key, err
}

// sign sets the serial number and start time of template, and signs it. The start time is backdated by an hour to
// tolerate clock skew.
func (s *Set) sign(template, parent *x509.Certificate, key *ecdsa.PrivateKey) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	if err != nil {
		return nil, err
	}

	template.SerialNumber = serial
	template.NotBefore = time.Now().Add(-time.Hour)

	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), s.key)
	if err != nil {
		return nil, err
	}

	return x509.ParseCertificate(der)
}

// write saves a key and then its certificate, in two files. A server that reloads the files between the two writes
// sees a key that does not match the certificate. It keeps its previous configuration and retries later (see
// Store.Config).
func (s *Set) write(certFile, keyFile string, cert *x509.Certificate, key *ecdsa.PrivateKey) error {
	issued, err := encode(cert, key)
	if err != nil {
		return err
	}
	if err := Replace(s.Path(keyFile), issued.KeyPEM, 0o600); err != nil {
		return err
	}

	return Replace(s.Path(certFile), issued.CertPEM, 0o644)
}

// Replace atomically replaces the file at path by renaming a temporary file. Readers never see partial content, and
// a key is never readable by other users, even briefly.
func Replace(path string, content []byte, mode fs.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".new-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // does nothing after the rename

	if old, err := os.Lstat(path); err == nil && old.Mode().IsRegular() && os.Geteuid() == 0 {
		// In a directory of root, a server may have access to the key as its owner or through its group.
		stat := old.Sys().(*syscall.Stat_t)
		if f.Chown(int(stat.Uid), int(stat.Gid)) == nil && stat.Uid == 0 && stat.Gid != 0 {
			mode |= old.Mode() & 0o040
		}
	}

	_, err = f.Write(content)
	err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close())
	if err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}

	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}

	return errors.Join(dir.Sync(), dir.Close())
}

// newKey generates an ECDSA P-256 key, a type that every client supports. Ed25519 is not used because SCRAM channel
// binding needs a signature algorithm that specifies a hash function.
func newKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }
