package scram

import (
	"crypto"
	_ "crypto/sha256" // These imports register the hash functions that EndPoint uses.
	_ "crypto/sha3"
	_ "crypto/sha512"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
)

// EndPoint returns the channel binding data for tls-server-end-point (RFC 5929), which is a hash of the server's
// certificate. It returns nil, which disables channel binding, if the certificate's signature algorithm does not
// specify a hash function (for example, Ed25519), or is not listed in bindingHashes.
func EndPoint(certificate *x509.Certificate) []byte {
	if certificate == nil {
		return nil
	}

	function, ok := bindingHashes[signatureOID(certificate.Raw)]
	if !ok {
		return nil
	}

	h := function.New()
	h.Write(certificate.Raw)
	return h.Sum(nil)
}

// Object identifiers of the RSA-PSS signature algorithm and of its default hash function.
const (
	oidRSAPSS = "1.2.840.113549.1.1.10"
	oidSHA1   = "1.3.14.3.2.26"
)

// signatureOID returns the object identifier that determines the hash function of a certificate's signature, or ""
// if the certificate is malformed. For RSA-PSS, the result identifies the hash function in the algorithm's
// parameters.
//
// Certificate.SignatureAlgorithm is not sufficient. For example, package x509 does not recognize RSA-PSS unless
// the salt has the length of the hash, and OpenSSL uses a longer salt by default.
func signatureOID(der []byte) string {
	var certificate struct {
		Content   asn1.RawValue
		Algorithm pkix.AlgorithmIdentifier
	}
	if _, err := asn1.Unmarshal(der, &certificate); err != nil {
		return ""
	}
	if oid := certificate.Algorithm.Algorithm.String(); oid != oidRSAPSS {
		return oid
	}

	var parameters struct {
		Hash pkix.AlgorithmIdentifier `asn1:"explicit,optional,tag:0"`
	}
	if _, err := asn1.Unmarshal(certificate.Algorithm.Parameters.FullBytes, &parameters); err != nil {
		return ""
	}
	if parameters.Hash.Algorithm == nil {
		return oidSHA1
	}

	return parameters.Hash.Algorithm.String()
}

// bindingHashes maps a result of signatureOID to the hash function for channel binding. As RFC 5929 requires,
// SHA-256 replaces MD5 and SHA-1.
//
// ECDSA with SHA-3, and PKCS #1 v1.5 with truncated SHA-512, are deliberately missing. With OpenSSL 3.0, libpq does
// not recognize those algorithms, and would fail to log in if the server offered channel binding.
var bindingHashes = map[string]crypto.Hash{
	// RSA with PKCS #1 v1.5 padding
	"1.2.840.113549.1.1.4":    crypto.SHA256, // MD5
	"1.2.840.113549.1.1.5":    crypto.SHA256, // SHA-1
	"1.3.14.3.2.29":           crypto.SHA256, // SHA-1
	"1.2.840.113549.1.1.11":   crypto.SHA256,
	"1.2.840.113549.1.1.12":   crypto.SHA384,
	"1.2.840.113549.1.1.13":   crypto.SHA512,
	"1.2.840.113549.1.1.14":   crypto.SHA224,
	"2.16.840.1.101.3.4.3.13": crypto.SHA3_224,
	"2.16.840.1.101.3.4.3.14": crypto.SHA3_256,
	"2.16.840.1.101.3.4.3.15": crypto.SHA3_384,
	"2.16.840.1.101.3.4.3.16": crypto.SHA3_512,

	// ECDSA
	"1.2.840.10045.4.1":   crypto.SHA256, // SHA-1
	"1.2.840.10045.4.3.1": crypto.SHA224,
	"1.2.840.10045.4.3.2": crypto.SHA256,
	"1.2.840.10045.4.3.3": crypto.SHA384,
	"1.2.840.10045.4.3.4": crypto.SHA512,

	// DSA
	"1.2.840.10040.4.3":      crypto.SHA256, // SHA-1
	"2.16.840.1.101.3.4.3.1": crypto.SHA224,
	"2.16.840.1.101.3.4.3.2": crypto.SHA256,

	// Hash functions in the parameters of RSA-PSS
	oidSHA1:                  crypto.SHA256,
	"2.16.840.1.101.3.4.2.1": crypto.SHA256,
	"2.16.840.1.101.3.4.2.2": crypto.SHA384,
	"2.16.840.1.101.3.4.2.3": crypto.SHA512,
	"2.16.840.1.101.3.4.2.4": crypto.SHA224,
	"2.16.840.1.101.3.4.2.5": crypto.SHA512_224,
	"2.16.840.1.101.3.4.2.6": crypto.SHA512_256,
}
