package scalar

import (
	"crypto/md5"
	"crypto/rand"
	"crypto/sha1"
	"hash"

	"github.com/google/uuid"

	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// The functions of the extension uuid-ossp.
func init() {
	constant := func(u uuid.UUID) Func { return func([]Value) (Value, error) { return pgtypes.NewBytes(u[:]), nil } }
	random := func(make func() (uuid.UUID, error)) Func {
		return func([]Value) (Value, error) {
			u, err := make()
			return pgtypes.NewBytes(u[:]), err
		}
	}

	add(map[string]Func{
		"uuid_nil":           constant(uuid.Nil),
		"uuid_ns_dns":        constant(uuid.NameSpaceDNS),
		"uuid_ns_url":        constant(uuid.NameSpaceURL),
		"uuid_ns_oid":        constant(uuid.NameSpaceOID),
		"uuid_ns_x500":       constant(uuid.NameSpaceX500),
		"uuid_generate_v1":   random(uuid.NewUUID),
		"uuid_generate_v1mc": random(multicastUUID),
		"uuid_generate_v4":   random(uuid.NewRandom),
	})

	addMetered(map[string]MeteredFunc{
		"uuid_generate_v3": namedUUID(md5.New, 3),
		"uuid_generate_v5": namedUUID(sha1.New, 5),
	})
}

// namedUUID returns a function that derives a UUID from the hash of a namespace and a name (RFC 9562).
func namedUUID(newHash func() hash.Hash, version byte) MeteredFunc {
	return func(m *meter.Meter, a []Value) (Value, error) {
		h := newHash()
		h.Write(meter.Bytes(a[0].Text()))
		for chunk := range m.Chunks(a[1].Text()) {
			h.Write(meter.Bytes(chunk))
		}
		u := h.Sum(nil)[:16]
		u[6], u[8] = u[6]&0x0f|version<<4, u[8]&0x3f|0x80
		return pgtypes.NewBytes(u), nil
	}
}

// multicastUUID returns a UUID of version 1 with a random address in place of the machine's.
func multicastUUID() (uuid.UUID, error) {
	u, err := uuid.NewUUID()
	node := u[10:]
	rand.Read(node)
	node[0] |= 3 // Set the multicast and locally administered bits, so that no machine has this address.
	return u, err
}
