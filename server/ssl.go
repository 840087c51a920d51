package server

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"strings"
)

// SSL is a row of pg_stat_ssl without the process ID. Empty strings represent NULL.
type SSL struct {
	Version      string // for example, "TLSv1.3"
	Cipher       string // for example, "TLS_AES_128_GCM_SHA256"
	Bits         int
	ClientDN     string
	ClientSerial string
	IssuerDN     string
}

// SSL returns the TLS details of the client's connection. The boolean is false if the connection is not encrypted.
func (c *Client) SSL() (SSL, bool) {
	t := c.Conn.TLS()
	if t == nil {
		return SSL{}, false
	}

	s := SSL{Version: "TLSv1.2", Cipher: openSSLName(t.CipherSuite), Bits: 256}
	if t.Version == tls.VersionTLS13 {
		s.Version = "TLSv1.3"
	}
	if strings.Contains(s.Cipher, "AES128") || strings.Contains(s.Cipher, "AES_128") {
		s.Bits = 128
	}
	if len(t.PeerCertificates) > 0 {
		cert := t.PeerCertificates[0]
		s.ClientDN = formatDN(cert.RawSubject)
		s.IssuerDN = formatDN(cert.RawIssuer)
		s.ClientSerial = cert.SerialNumber.String()
	}

	return s, true
}

// openSSLName returns OpenSSL's name for a cipher suite, which is the name that PostgreSQL shows. It differs from
// Go's name for suites older than TLS 1.3.
func openSSLName(suite uint16) string {
	name := tls.CipherSuiteName(suite)
	key, cipher, ok := strings.Cut(strings.TrimPrefix(name, "TLS_"), "_WITH_")
	if !ok {
		return name
	}

	cipher = strings.Replace(cipher, "AES_", "AES", 1)
	cipher = strings.TrimSuffix(cipher, "_POLY1305_SHA256")
	if strings.HasPrefix(cipher, "CHACHA20") {
		cipher += "_POLY1305"
	}

	cipher = strings.Replace(cipher, "_CBC", "", 1)
	return strings.ReplaceAll(key+"-"+cipher, "_", "-")
}

// shortNames maps the OIDs of distinguished name attributes to OpenSSL's short names.
var shortNames = map[string]string{
	"2.5.4.3":                    "CN",
	"2.5.4.4":                    "SN",
	"2.5.4.5":                    "serialNumber",
	"2.5.4.6":                    "C",
	"2.5.4.7":                    "L",
	"2.5.4.8":                    "ST",
	"2.5.4.9":                    "street",
	"2.5.4.10":                   "O",
	"2.5.4.11":                   "OU",
	"2.5.4.12":                   "title",
	"2.5.4.42":                   "GN",
	"0.9.2342.19200300.100.1.1":  "UID",
	"0.9.2342.19200300.100.1.25": "DC",
	"1.2.840.113549.1.9.1":       "emailAddress",
}

// formatDN formats a distinguished name in OpenSSL's legacy style, "/O=example/CN=joe", like PostgreSQL's
// X509_NAME_to_cstring. The result is truncated to 63 bytes, the limit of PostgreSQL's "name" data type.
func formatDN(raw []byte) string {
	var rdns pkix.RDNSequence
	if _, err := asn1.Unmarshal(raw, &rdns); err != nil {
		return ""
	}

	var b strings.Builder
	for _, rdn := range rdns {
		for _, attribute := range rdn {
			name := attribute.Type.String()
			if short := shortNames[name]; short != "" {
				name = short
			}
			fmt.Fprintf(&b, "/%s=%v", name, attribute.Value)
		}
	}

	truncated := b.String()[:min(b.Len(), 63)]
	return strings.ToValidUTF8(truncated, "")
}
