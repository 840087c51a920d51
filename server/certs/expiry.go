package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"slices"
)

// FirstToExpire returns the certificate whose expiry ends the validity of own: the leaf, an intermediate or a CA in
// caFile, which may be "". If there are several chains, as during the renewal of a CA, the one that lasts longest
// counts. Certificates outside that chain are ignored, except that the peers need at least one valid CA in caFile.
func FirstToExpire(own tls.Certificate, caFile string) *x509.Certificate {
	var sent []*x509.Certificate
	for _, raw := range own.Certificate[1:] {
		if c, err := x509.ParseCertificate(raw); err == nil {
			sent = append(sent, c)
		}
	}

	cas := readCAs(caFile)
	first, _ := firstInChain(own.Leaf, slices.Concat(cas, sent), cas)
	if len(cas) > 0 {
		first = earlier(first, slices.MaxFunc(cas, func(a, b *x509.Certificate) int {
			return a.NotAfter.Compare(b.NotAfter)
		}))
	}

	return first
}

// firstInChain returns the first certificate to expire in the best chain from c through issuers, and reports whether
// that chain ends in cas. Such a chain is better than any other.
func firstInChain(c *x509.Certificate, issuers, cas []*x509.Certificate) (first *x509.Certificate, trusted bool) {
	if slices.ContainsFunc(cas, c.Equal) {
		return c, true
	}

	issuers = slices.DeleteFunc(slices.Clone(issuers), c.Equal)
	for _, issuer := range issuers {
		if !bytes.Equal(c.RawIssuer, issuer.RawSubject) || c.CheckSignatureFrom(issuer) != nil {
			continue
		}

		// A self-signed certificate ends its chain, although its earlier versions also verify its signature.
		next := issuer
		ok := slices.ContainsFunc(cas, issuer.Equal)
		if issuer.CheckSignatureFrom(issuer) != nil {
			next, ok = firstInChain(issuer, issuers, cas)
		}
		if first == nil || (ok && !trusted) || (ok == trusted && next.NotAfter.After(first.NotAfter)) {
			first = next
			trusted = ok
		}
	}

	return earlier(c, first), trusted
}

// earlier returns the certificate that expires first. It returns a if b is nil.
func earlier(a, b *x509.Certificate) *x509.Certificate {
	if b != nil && b.NotAfter.Before(a.NotAfter) {
		return b
	}
	return a
}

// readCAs returns the certificates that LoadPool loads from a file, and leaves it to LoadPool to report errors.
func readCAs(file string) (cas []*x509.Certificate) {
	f, err := readPEMFile(file)
	if err != nil {
		return nil
	}

	for _, b := range f.blocks {
		if c, err := x509.ParseCertificate(b.Bytes); err == nil && b.Type == certificateBlock {
			cas = append(cas, c)
		}
	}

	return cas
}
