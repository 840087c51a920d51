package scalar

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha3"
	"crypto/sha512"
	"encoding/hex"
	"hash"
	"slices"
	"strconv"
	"strings"

	"github.com/go-crypt/x/bcrypt"
	//lint:ignore SA1019 The bcrypt hashes of pgcrypto are defined in terms of Blowfish.
	"github.com/go-crypt/x/blowfish"
	"github.com/go-crypt/x/crypt"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// These are the functions of the extension pgcrypto, except for OpenPGP and raw encryption.
func init() {
	add(map[string]Func{
		"pg_random_bytes": func(a []Value) (Value, error) {
			n := a[0].Int()
			if n < 1 || n > 1024 {
				return Value{}, sqlstate.New(sqlstate.ExternalRoutineException, "Length not in range")
			}
			b := make([]byte, n)
			rand.Read(b)
			return pgtypes.NewBytes(b), nil
		},
		"pg_gen_salt":        func(a []Value) (Value, error) { return newSalt(a[0].Text(), 0) },
		"pg_gen_salt_rounds": func(a []Value) (Value, error) { return newSalt(a[0].Text(), a[1].Int()) },
	})

	addMetered(map[string]MeteredFunc{
		"pg_digest": func(m *meter.Meter, a []Value) (Value, error) {
			h, err := digestNamed(a[1].Text())
			if err != nil {
				return Value{}, err
			}
			return pgtypes.NewBytes(digest(m, h(), a[0].Text())), nil
		},
		"pg_hmac": func(m *meter.Meter, a []Value) (Value, error) {
			h, err := digestNamed(a[2].Text())
			if err != nil {
				return Value{}, err
			}
			return pgtypes.NewBytes(digest(m, hmac.New(h, []byte(meter.Bounded(a[1].Text()))), a[0].Text())), nil
		},
		"pg_crypt": func(m *meter.Meter, a []Value) (Value, error) {
			return cryptPassword(m, a[0].Text(), a[1].Text())
		},
	})
}

func init() {
	for _, name := range []string{"sha224", "sha256", "sha384", "sha512"} {
		Metered[name+"_bytea"] = func(m *meter.Meter, a []Value) (Value, error) {
			return pgtypes.NewBytes(digest(m, digests[name](), a[0].Text())), nil
		}
	}

	md5Hex := func(m *meter.Meter, a []Value) (Value, error) {
		if s := a[0].Text(); len(s) <= meter.ChunkSize {
			sum := md5.Sum(meter.Bytes(s))
			return text(hex.EncodeToString(sum[:]))
		}
		return text(hex.EncodeToString(digest(m, md5.New(), a[0].Text())))
	}

	addMetered(map[string]MeteredFunc{"md5_text": md5Hex, "md5_bytea": md5Hex})
}

func digest(m *meter.Meter, h hash.Hash, s string) []byte {
	for chunk := range m.Chunks(s) {
		h.Write(meter.Bytes(chunk))
	}
	return h.Sum(nil)
}

// digests maps OpenSSL's algorithm names to hash functions.
var digests = map[string]func() hash.Hash{
	"md5":        md5.New,
	"sha1":       sha1.New,
	"sha224":     sha256.New224,
	"sha256":     sha256.New,
	"sha384":     sha512.New384,
	"sha512":     sha512.New,
	"sha512-224": sha512.New512_224,
	"sha512-256": sha512.New512_256,
	"sha3-224":   func() hash.Hash { return sha3.New224() },
	"sha3-256":   func() hash.Hash { return sha3.New256() },
	"sha3-384":   func() hash.Hash { return sha3.New384() },
	"sha3-512":   func() hash.Hash { return sha3.New512() },
}

// otherDigests lists the algorithms that PostgreSQL supports but seqd does not.
const otherDigests = " ripemd160 rmd160 blake2b512 blake2s256 sm3 shake128 shake256 md5-sha1 "

func digestNamed(name string) (func() hash.Hash, error) {
	lower := strings.ToLower(meter.Bounded(name))
	if h, ok := digests[lower]; ok {
		return h, nil
	}
	if lower != "" && strings.Contains(otherDigests, " "+lower+" ") {
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support hash algorithm \"%s\"", name).
			WithHint("The supported algorithms are md5, sha1, sha224 to sha512, and sha3-224 to sha3-512.")
	}

	return nil, sqlstate.Errorf(sqlstate.InvalidParameterValue, "Cannot use \"%s\": No such hash algorithm", name)
}

const (
	saltLetters = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	bcryptSalt  = 22 // Length of a bcrypt salt in characters.
	// maxMD5Password is the length limit in bytes for an MD5 password, which is hashed 2,000 times without a pause.
	maxMD5Password = 8 << 10
)

// newSalt is gen_salt. rounds is 0 for the default.
func newSalt(kind string, rounds int64) (Value, error) {
	badRounds := sqlstate.New(sqlstate.InvalidParameterValue, "gen_salt: Incorrect number of rounds")
	switch strings.ToLower(kind) {
	case "bf":
		if rounds == 0 {
			rounds = 6
		}
		if rounds < 4 || rounds > 31 {
			return Value{}, badRounds
		}

		salt, err := bcrypt.NewSalt()
		if err != nil {
			return Value{}, err
		}

		cost := strconv.FormatInt(100+rounds, 10)[1:]
		return text("$2a$" + cost + "$" + string(bcrypt.Base64Encode(salt)[:bcryptSalt]))

	case "md5":
		if rounds != 0 && rounds != 1000 {
			return Value{}, badRounds
		}

		b := make([]byte, 8)
		rand.Read(b)
		for i := range b {
			b[i] = saltLetters[b[i]%64]
		}

		return text("$1$" + string(b))

	case "des", "xdes":
		return Value{}, noDES()
	}

	return Value{}, sqlstate.New(sqlstate.InvalidParameterValue, "gen_salt: Unknown salt algorithm")
}

func noDES() error {
	return sqlstate.New(sqlstate.FeatureNotSupported, "seqd does not support DES password hashes").
		WithHint("Use gen_salt('bf').")
}

// cryptPassword is crypt. The setting is a salt, or a hash that begins with it.
func cryptPassword(m *meter.Meter, password, setting string) (Value, error) {
	invalid := sqlstate.New(sqlstate.InvalidParameterValue, "invalid salt")
	switch {
	case len(setting) < 2:
		return Value{}, invalid
	case strings.HasPrefix(setting, "$1$"):
		if len(password) > maxMD5Password {
			return Value{}, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
				"password is too long for the MD5 algorithm").
				WithHint("Use a password of at most %d bytes.", maxMD5Password)
		}
		m.Tick(meter.ChunkSize)
		salt, _, _ := strings.Cut(setting[3:], "$")
		salt = salt[:min(len(salt), 8)]
		return text("$1$" + salt + "$" + string(crypt.KeyMD5Crypt([]byte(password), []byte(salt))))
	case !strings.HasPrefix(setting, "$2a$"):
		return Value{}, noDES()
	}

	if len(setting) < 7+bcryptSalt || setting[6] != '$' {
		return Value{}, invalid
	}

	cost, err := strconv.Atoi(setting[4:6])
	if err != nil || cost < 4 || cost > 31 {
		return Value{}, invalid
	}

	salt, err := bcrypt.Base64Decode([]byte(setting[7 : 7+bcryptSalt]))
	if err != nil {
		return Value{}, invalid
	}

	// The library's bcrypt cannot be interrupted, and runs for hours at a high cost.
	key := append([]byte(password[:min(len(password), 72)]), 0)
	cipher, err := blowfish.NewSaltedCipher(key, salt)
	if err != nil {
		return Value{}, invalid
	}

	for range int64(1) << cost {
		m.Tick(meter.ChunkSize)
		blowfish.ExpandKey(key, cipher)
		blowfish.ExpandKey(salt, cipher)
	}

	sum := []byte("OrpheanBeholderScryDoubt")
	for block := range slices.Chunk(sum, blowfish.BlockSize) {
		for range 64 {
			cipher.Encrypt(block, block)
		}
	}

	return text(setting[:7] + string(bcrypt.Base64Encode(salt)) + string(bcrypt.Base64Encode(sum[:23])))
}
