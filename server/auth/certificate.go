package auth

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"strings"

	"seqd/protocol/wire"
	"seqd/server/hba"
)

var commonName = asn1.ObjectIdentifier{2, 5, 4, 3}

// certificate checks that the name in the client's certificate matches the requested user, directly or through a
// user name map. It corresponds to PostgreSQL's CheckCertAuth. The TLS handshake has already verified the
// certificate.
func (c *conversation) certificate(maps *hba.Mappings, t *wire.TLS) error {
	name := subject(t.PeerCertificates[0].RawSubject, c.rule.ByDN)
	if name == "" {
		return c.failed("client certificate contains no user name")
	}
	if ok, why := maps.Allows(c.rule.Map, c.client.Startup.User, name, c.member); !ok {
		return c.failed(why)
	}
	if c.rule.Method == hba.Cert {
		c.identified(subject(t.PeerCertificates[0].RawSubject, true))
	}

	return nil
}

// subject returns a certificate's common name. If dn is true, it returns the full distinguished name in RFC 2253
// format. It returns "" if the name contains a NUL byte. C programs would truncate such a name, which attackers
// exploit to impersonate others.
func subject(raw []byte, dn bool) string {
	var rdns pkix.RDNSequence
	if rest, err := asn1.Unmarshal(raw, &rdns); err != nil || len(rest) > 0 {
		return ""
	}

	name := ""
	if dn {
		name = rdns.String()
	} else {
		for _, rdn := range rdns {
			for _, attribute := range rdn {
				if text, ok := attribute.Value.(string); ok && name == "" && attribute.Type.Equal(commonName) {
					name = text
				}
			}
		}
	}

	if strings.ContainsRune(name, 0) {
		return ""
	}

	return name
}
