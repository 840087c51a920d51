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
	"strings"
	"time"
)

// Names of files in the folder of a Set.
const (
	CACert     = "ca.pem"
	CAKey      = "ca.key"
	ServerCert = "server.pem"
	ServerKey  = "server.key"
)

// authorityYears is how many years a new authority is valid.
const authorityYears = 10

// Set is a folder with a certificate authority, and the certificates that it has signed.
type Set struct {
	Dir  string
	Days int // how many days a new certificate is valid
	// Created tells whether the authority was made by OpenSet.
	Created bool

	cert *x509.Certificate
	key  crypto.Signer
}

// OpenSet opens the authority in a folder, or makes one if there is none.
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
		return nil, fmt.Errorf("%s and %s must both be in %s, or neither: another authority would be of no use to clients that know this one", CACert, CAKey, dir)
	}
	return s, s.load()
}

// Path returns the path of a file of the set.
func (s *Set) Path(name string) string { return filepath.Join(s.Dir, name) }

func (s *Set) load() error {
	pair, err := LoadPair(s.Path(CACert), s.Path(CAKey))
	if err != nil {
		return err
	}
	var ok bool
	if s.key, ok = pair.PrivateKey.(crypto.Signer); !ok {
		return fmt.Errorf("%s can't sign", s.Path(CAKey))
	}
	s.cert = pair.Leaf
	return nil
}

func (s *Set) create() error {
	s.Created = true
	name := make([]byte, 4)
	rand.Read(name) // never fails
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: fmt.Sprintf("seqd authority %x", name)},
		IsCA:    true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	key, err := newKey()
	if err != nil {
		return err
	}
	template.NotAfter = time.Now().AddDate(authorityYears, 0, 0)
	s.key = key
	if s.cert, err = s.sign(template, template, key); err != nil {
		return err
	}
	return s.write(CACert, CAKey, s.cert, key)
}

// Server makes a certificate for a server that clients reach by these names and addresses. It
// replaces the one that is there.
func (s *Set) Server(hosts []string) (*x509.Certificate, error) {
	cert, _, err := s.issue(forHosts(hosts, x509.ExtKeyUsageServerAuth), ServerCert, ServerKey)
	return cert, err
}

// Node makes the certificate of a cluster's node, which calls others and is called by them under
// these names and addresses. Its files are called after the first one.
func (s *Set) Node(hosts []string) (cert *x509.Certificate, certFile, keyFile string, err error) {
	name := strings.ReplaceAll(hosts[0], ":", "_") // scp would take what is before a colon for a host
	certFile, keyFile = name+".pem", name+".key"
	if certFile == CACert {
		return nil, "", "", fmt.Errorf("node %q: %s is the authority's file; give another name or its address first", hosts[0], certFile)
	}
	cert, _, err = s.issue(forHosts(hosts, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth), certFile, keyFile)
	return cert, certFile, keyFile, err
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

// Client makes a certificate for a user, in user.pem and user.key. It also writes the key to
// user.pk8, in the form that Java's driver needs.
func (s *Set) Client(user string) (*x509.Certificate, error) {
	if user == "" || user != filepath.Base(user) || user[0] == '.' {
		return nil, fmt.Errorf("client %q: the name must also do as a file's", user)
	}
	for _, taken := range []string{CACert, ServerCert} {
		if user+".pem" == taken {
			return nil, fmt.Errorf("client %q: %s is another's file", user, taken)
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
	return cert, replace(s.Path(user+".pk8"), der, 0o600)
}

func (s *Set) issue(template *x509.Certificate, certFile, keyFile string) (*x509.Certificate, *ecdsa.PrivateKey, error) {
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
	if err != nil {
		return nil, nil, err
	}
	return cert, key, s.write(certFile, keyFile, cert, key)
}

// sign fills in what all certificates have in common, and signs. A certificate is valid from an
// hour ago, so that machines whose clocks are slow accept it, too.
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

// write writes a key and then its certificate. A server that reads the files in between finds that
// they do not fit together, and reads them again later (see Store.Config).
func (s *Set) write(certFile, keyFile string, cert *x509.Certificate, key *ecdsa.PrivateKey) error {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	if err := replace(s.Path(keyFile), text, 0o600); err != nil {
		return err
	}
	text = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})
	return replace(s.Path(certFile), text, 0o644)
}

// replace writes a new file and renames it to path. So nobody reads half a file, and others can't
// read a key even for a moment.
func replace(path string, content []byte, mode fs.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".new-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // does nothing after the rename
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

// newKey makes a key for P-256. Every client supports it, and its signatures name a hash, which
// channel binding needs. Ed25519 has none.
func newKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }
