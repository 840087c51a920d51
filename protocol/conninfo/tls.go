package conninfo

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/protocol/textfile"
)

// tlsVersions holds the values of ssl_min_protocol_version and ssl_max_protocol_version, in lower case. Zero selects
// Go's defaults, which equal libpq's.
var tlsVersions = map[string]uint16{
	"":        0,
	"tlsv1":   tls.VersionTLS10,
	"tlsv1.1": tls.VersionTLS11,
	"tlsv1.2": tls.VersionTLS12,
	"tlsv1.3": tls.VersionTLS13,
}

// verifies reports whether the server needs a certificate from a trusted CA.
func (p *Params) verifies() bool {
	mode := p.values["sslmode"]
	roots := p.values["sslrootcert"]
	required := mode == "require" || (p.values["sslnegotiation"] == "direct" && (mode == "" || mode == "prefer"))
	return strings.HasPrefix(mode, "verify-") || roots == "system" || (roots != "" && required)
}

// configureTLS completes the TLS configurations that pgconn has made for a host.
func (p *Params) configureTLS(config *pgconn.Config, h Host) error {
	lowest, knownLowest := tlsVersions[strings.ToLower(p.values["ssl_min_protocol_version"])]
	highest, knownHighest := tlsVersions[strings.ToLower(p.values["ssl_max_protocol_version"])]
	if !knownLowest || !knownHighest {
		return errors.New("ssl_min_protocol_version and ssl_max_protocol_version must be TLSv1, TLSv1.1, TLSv1.2 or TLSv1.3")
	}

	var verify func(tls.ConnectionState) error
	if p.verifies() {
		v, err := p.newVerifier(h)
		if err != nil {
			return err
		}
		verify = v.verify
	}

	own, err := p.clientCertificates()
	if err != nil {
		return err
	}

	all := []*tls.Config{config.TLSConfig}
	for _, fallback := range config.Fallbacks {
		all = append(all, fallback.TLSConfig)
	}

	for _, c := range all {
		if c == nil { // This attempt is made without TLS.
			continue
		}

		c.Certificates = own
		c.MinVersion = lowest
		c.MaxVersion = highest
		c.VerifyConnection = verify
		if p.values["sslsni"] != "0" && !IsSocket(h.name) {
			c.ServerName = h.name // Package tls does not send an IP address.
		}
	}

	return nil
}

// clientCertificates returns the certificate in sslcert and sslkey, or nil if the connection uses none.
func (p *Params) clientCertificates() ([]tls.Certificate, error) {
	v := p.values
	if v["sslcert"] == "" || v["sslcertmode"] == "disable" || (v["sslmode"] == "disable" && !p.verifies()) {
		return nil, nil
	}
	if v["sslkey"] == "" {
		return nil, errors.New(`both "sslcert" and "sslkey" are required`)
	}

	cert, errCert := textfile.ReadShared(v["sslcert"])
	key, errKey := textfile.ReadShared(v["sslkey"])
	if err := cmp.Or(errKey, errCert); err != nil {
		return nil, err
	}

	//lint:ignore SA1019 libpq's sslpassword unlocks such keys.
	if block, _ := pem.Decode(key); block != nil && x509.IsEncryptedPEMBlock(block) {
		//lint:ignore SA1019 As above.
		plain, err := x509.DecryptPEMBlock(block, []byte(v["sslpassword"]))
		if err != nil {
			return nil, fmt.Errorf("cannot decrypt %s with sslpassword: %w", v["sslkey"], err)
		}
		key = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: plain})
	}

	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("cannot load %s and %s: %w", v["sslcert"], v["sslkey"], err)
	}

	return []tls.Certificate{pair}, nil
}

// verifier checks a server's certificate.
type verifier struct {
	roots       *x509.CertPool // Nil selects the system's CAs.
	name        string         // The name that the certificate must have; "" for any.
	nameAdvice  string         // Explanation to append to the error for another name, or "".
	revocations []*x509.RevocationList
}

func (p *Params) newVerifier(h Host) (*verifier, error) {
	v := &verifier{}
	roots := p.values["sslrootcert"]
	switch {
	case p.values["sslmode"] == "verify-full" || roots == "system":
		v.name = h.name
	case roots == "":
		// Anyone can get a certificate from one of the system's CAs, so only the name identifies the server.
		v.name = h.name
		v.nameAdvice = "; without a root certificate, sslmode=verify-ca also checks the host name, " +
			"so use a name that the certificate has, or if the server has a private CA, set sslrootcert=FILE to that CA"
	}

	if roots != "" && roots != "system" {
		text, err := textfile.ReadShared(roots)
		if err != nil {
			return nil, fmt.Errorf("unable to read CA file: %w", err)
		}

		v.roots = x509.NewCertPool()
		if !v.roots.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s contains no certificate", roots)
		}
	}

	files := []string{p.values["sslcrl"]}
	if dir := p.values["sslcrldir"]; dir != "" {
		hashed, _ := filepath.Glob(filepath.Join(dir, "*.r[0-9]*")) // These are the names that openssl rehash creates.
		if hashed == nil {
			return nil, fmt.Errorf("%s contains no certificate revocation list; run openssl rehash in it", dir)
		}
		files = append(files, hashed...)
	}

	for _, file := range files {
		if err := v.readRevocations(file); err != nil {
			return nil, err
		}
	}

	return v, nil
}

// readRevocations adds the lists in a PEM file. Like libpq, it accepts a file that does not exist.
func (v *verifier) readRevocations(file string) error {
	text, err := textfile.ReadShared(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "X509 CRL" {
			continue
		}

		list, err := x509.ParseRevocationList(block.Bytes)
		if err != nil {
			return fmt.Errorf("cannot read the certificate revocation list %s: %w", file, err)
		}

		v.revocations = append(v.revocations, list)
	}

	return nil
}

func (v *verifier) verify(state tls.ConnectionState) error {
	server := state.PeerCertificates[0]
	options := x509.VerifyOptions{Roots: v.roots, Intermediates: x509.NewCertPool()}
	for _, c := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(c)
	}

	chains, err := server.Verify(options)
	if err != nil {
		return err
	}

	// Package x509 applies a CA's name constraints only to alternative names.
	chain := chains[0]
	constrained := slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
		return len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains)+len(c.PermittedIPRanges)+len(c.ExcludedIPRanges) > 0
	})
	if v.name != "" && (constrained || !hasCommonName(server, v.name)) {
		if err := server.VerifyHostname(v.name); err != nil {
			return fmt.Errorf("%w%s", err, v.nameAdvice)
		}
	}

	if v.revocations == nil {
		return nil
	}

	for i, c := range chain {
		issuer := chain[min(i+1, len(chain)-1)]
		if err := v.checkNotRevoked(c, issuer); err != nil {
			return err
		}
	}

	return nil
}

// hasCommonName reports whether a certificate names a host in its subject. As in libpq, that counts only if it has no
// alternative name of the host's kind.
func hasCommonName(c *x509.Certificate, host string) bool {
	alternatives := len(c.DNSNames)
	if net.ParseIP(host) != nil {
		alternatives = len(c.IPAddresses)
	}

	name := c.Subject.CommonName
	_, domain, _ := strings.Cut(host, ".")
	return alternatives == 0 &&
		(strings.EqualFold(name, host) || (domain != "" && strings.EqualFold(name, "*."+domain)))
}

// checkNotRevoked returns an error unless the issuer has a current list, and none of its lists has the certificate.
func (v *verifier) checkNotRevoked(c, issuer *x509.Certificate) error {
	current := false
	for _, list := range v.revocations {
		if issuer.CheckSignature(list.SignatureAlgorithm, list.RawTBSRevocationList, list.Signature) != nil {
			continue
		}

		sameSerial := func(e x509.RevocationListEntry) bool { return e.SerialNumber.Cmp(c.SerialNumber) == 0 }
		if slices.ContainsFunc(list.RevokedCertificateEntries, sameSerial) {
			return fmt.Errorf("the certificate %q is revoked", c.Subject)
		}

		current = current || list.NextUpdate.IsZero() || time.Now().Before(list.NextUpdate)
	}

	if !current {
		return fmt.Errorf("sslcrl has no current revocation list of %q", issuer.Subject)
	}

	return nil
}
