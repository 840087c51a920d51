// Package scram implements the server side of SCRAM-SHA-256 as PostgreSQL does, including channel binding
// (tls-server-end-point). It also creates and checks verifiers, which are stored instead of passwords. The
// cryptography comes from github.com/xdg-go/scram; this package adds PostgreSQL's verifier format, validation and
// error messages.
//
// A password cannot be recovered from its verifier, and this package never stores a password.
package scram

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"github.com/xdg-go/scram"
)

// PostgreSQL's parameters for new verifiers.
const (
	Iterations = 4096 // SCRAM_DEFAULT_ITERATIONS
	saltLen    = 16   // SCRAM_DEFAULT_SALT_LEN
)

// maxIterations is the largest iteration count that Matches accepts. A user can store a verifier with any iteration
// count, so without a limit each password check could take arbitrarily long.
const maxIterations = 1_000_000

const scheme = "SCRAM-SHA-256"

// Verifier is stored instead of a password. It contains enough information to check a password, but not to recover
// it.
type Verifier struct {
	Iterations                 int
	Salt, StoredKey, ServerKey []byte
}

// NewVerifier returns a verifier for password with a random salt.
func NewVerifier(password string) Verifier {
	salt := make([]byte, saltLen)
	rand.Read(salt) // never fails
	return derive(prepare(password), salt, Iterations)
}

// ParseVerifier parses a verifier in the format of pg_authid.rolpassword:
// SCRAM-SHA-256$<iterations>:<salt>$<StoredKey>:<ServerKey>. It returns false for any other string, such as a
// plaintext password or an MD5 hash.
func ParseVerifier(s string) (Verifier, bool) {
	rest, ok := strings.CutPrefix(s, scheme+"$")
	factors, keys, ok2 := strings.Cut(rest, "$")
	iterations, salt, ok3 := strings.Cut(factors, ":")

	stored, server, ok4 := strings.Cut(keys, ":")
	if !ok || !ok2 || !ok3 || !ok4 {
		return Verifier{}, false
	}

	v := Verifier{}
	n, err := strconv.ParseInt(iterations, 10, 32)
	if err != nil || n < 1 {
		return Verifier{}, false
	}

	v.Iterations = int(n)
	for _, part := range []struct {
		text string
		to   *[]byte
		size int
	}{{salt, &v.Salt, 0}, {stored, &v.StoredKey, sha256.Size}, {server, &v.ServerKey, sha256.Size}} {
		b, err := base64.StdEncoding.Strict().DecodeString(part.text)
		if err != nil || len(b) == 0 || (part.size > 0 && len(b) != part.size) {
			return Verifier{}, false
		}
		*part.to = b
	}

	return v, true
}

// String returns the verifier in the format that ParseVerifier accepts.
func (v Verifier) String() string {
	b64 := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("%s$%d:%s$%s:%s", scheme, v.Iterations, b64(v.Salt), b64(v.StoredKey), b64(v.ServerKey))
}

// Matches reports whether password is correct. It takes the same time for correct and incorrect passwords.
func (v Verifier) Matches(password string) bool {
	if v.Iterations > maxIterations {
		return false
	}

	prepared := prepare(password)
	before := prepareLegacy(password)
	fits := subtle.ConstantTimeCompare(derive(prepared, v.Salt, v.Iterations).ServerKey, v.ServerKey) == 1
	if before != prepared {
		fits = subtle.ConstantTimeCompare(derive(before, v.Salt, v.Iterations).ServerKey, v.ServerKey) == 1 || fits
	}

	return fits
}

// Mock returns a fake verifier for a user who has no password or does not exist. The verifier matches no password.
//
// A client could tell that the verifier is fake if its salt changed between login attempts. The salt is therefore
// derived from the secret and the user name. The secret must be private, must be the same on all nodes, and must
// never change.
func Mock(secret []byte, user string) Verifier {
	salt := hmac.New(sha256.New, secret)
	salt.Write([]byte(user))
	keys := make([]byte, 2*sha256.Size)
	rand.Read(keys) // never fails

	return Verifier{
		Iterations: Iterations,
		Salt:       salt.Sum(nil)[:saltLen],
		StoredKey:  keys[:sha256.Size],
		ServerKey:  keys[sha256.Size:],
	}
}

// derive computes the verifier for a password that has already been normalized.
func derive(password string, salt []byte, iterations int) Verifier {
	client, err := scram.SHA256.NewClientUnprepped("", password, "")
	if err != nil {
		panic(err) // cannot happen, because NewClientUnprepped does not validate the password
	}

	stored, err := client.GetStoredCredentialsWithError(scram.KeyFactors{Salt: string(salt), Iters: iterations})
	if err != nil {
		panic(err)
	}

	return Verifier{Iterations: iterations, Salt: salt, StoredKey: stored.StoredKey, ServerKey: stored.ServerKey}
}
