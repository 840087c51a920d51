// Package counters stores the keys and the idempotent requests of one sequence. Each key is a counter of its own. A
// request is the record that a key has returned a value for a request ID that the client chose.
//
// # Invariants
//
// Determinism: the package does no I/O and uses no clock or random numbers. The caller supplies the seed of the hash
// function, and reports the passage of time with Set.Tick.
//
// Canonical shape: keys and requests are stored in hash tries whose shape depends only on the seed and the entries,
// not on the order of insertions and deletions. Equal sets therefore have equal encodings and equal Usage. Keys are
// untrusted input, so the hash function is SipHash with a secret seed.
//
// Copy-on-write: Set.Fork and Set.Snapshot take constant time. A set modifies only the nodes that it has created
// since it was last copied.
//
// Compact names: a leaf whose names end in UUIDs holds them in binary. That is invisible outside the package.
//
// Requests belong to keys: every request's key exists, and deleting a key deletes its requests.
//
// Retention: a request is stored in the newer of two generations. The older generation is dropped when the newer one
// is as old as the retention period, so every dropped request is at least that old.
package counters

import "encoding/binary"

// Limits on lengths, in bytes. The methods that modify a Set require their arguments to be within the limits.
const (
	MaxKey     = 255
	MaxRequest = 255

	maxName = 1 + MaxKey + MaxRequest
)

// Seed is the secret key of the hash function. A Set adopts a seed when it receives its first key.
type Seed = [16]byte

// Set holds the keys and requests of one sequence. The zero value is an empty set, and a nil *Set can be read like
// one. Any number of goroutines can read a Set that is no longer modified.
type Set struct {
	seed         Seed // zero while there are no keys
	keys         table
	newer, older table  // the two generations of requests; a request is in at most one of them
	age          uint32 // number of ticks since the newer generation began; 0 while there are no requests
	values       table  // the index of the requests' values; see unique.go
	suspended    bool
	stale        bool   // see Stale
	offset       uint64 // number of values after START that a new key skips
	skipped      *skip
	owner        *owner // nil until the first modification after a copy
}

// table is a trie together with the size of its entries.
type table struct {
	root *node
	tally
}

// tally counts entries and the memory that they use.
type tally struct{ count, bytes int64 }

func (t *tally) add(name []byte) {
	t.count++
	t.bytes += entryBytes(len(name))
}

// entryBytes returns the memory that is charged for an entry. It includes allowances for the unused capacity of a
// leaf and for the nodes of the trie.
func entryBytes(nameLength int) int64 {
	size := int64(1 + nameLength + valueSize)
	return size + size/8 + 4
}

// KeyBytes returns the memory that is charged for a key.
func KeyBytes(key string) int64 { return entryBytes(len(key)) }

// RequestBytes returns the memory that is charged for a request, without its key.
func RequestBytes(key, request string) int64 { return entryBytes(1 + len(key) + len(request)) }

// SetBytes is the memory that is charged for a Set that has keys, in addition to its entries.
const SetBytes = 384

// Usage is the size of one or more sets.
type Usage struct {
	Keys, Requests int64
	// Bytes is an estimate of the memory in use. It is computed from the lengths of the entries alone, so it is the
	// same on every node. Sets that share memory are each counted in full, because any allocation can end the
	// sharing.
	Bytes int64
}

// Plus returns the sum of u and v.
func (u Usage) Plus(v Usage) Usage {
	return Usage{u.Keys + v.Keys, u.Requests + v.Requests, u.Bytes + v.Bytes}
}

// Minus returns the difference between u and v.
func (u Usage) Minus(v Usage) Usage { return u.Plus(Usage{-v.Keys, -v.Requests, -v.Bytes}) }

// Usage returns the size of the set.
func (s *Set) Usage() Usage {
	if s == nil || s.keys.count == 0 {
		return Usage{}
	}
	return Usage{s.keys.count, s.newer.count + s.older.count, SetBytes + s.keys.bytes + s.newer.bytes + s.older.bytes}
}

// Len returns the number of keys.
func (s *Set) Len() int { return int(s.Usage().Keys) }

// Bytes returns Usage().Bytes.
func (s *Set) Bytes() int64 { return s.Usage().Bytes }

// Suspended reports whether allocations must be rejected, because recent log entries may have been lost.
func (s *Set) Suspended() bool { return s != nil && s.suspended }

// InUse reports whether there are keys, and they are not suspended.
func (s *Set) InUse() bool { return s.Len() > 0 && !s.Suspended() }

// Stale reports whether the keys come from a restore, and none has been loaded since. It implies Suspended.
func (s *Set) Stale() bool { return s.Len() > 0 && s.stale }

// Offset returns the number of values after START that a new key skips. See Resume.
func (s *Set) Offset() uint64 {
	if s == nil {
		return 0
	}
	return s.offset
}

// IsZero reports whether the set is equivalent to the zero value.
func (s *Set) IsZero() bool { return s.Len() == 0 && !s.Suspended() && s.Offset() == 0 }

// Fork returns a copy that can be modified. The set s must not be modified afterward.
func (s *Set) Fork() *Set {
	next := &Set{}
	if s != nil {
		*next = *s
		next.owner = nil
	}
	return next
}

// Snapshot is like Fork, but s can still be modified. It counts as a modification of s.
func (s *Set) Snapshot() *Set {
	s.owner = nil
	return s.Fork()
}

func (s *Set) trie(requests bool) trie {
	t := trie{
		k0:       binary.LittleEndian.Uint64(s.seed[:]),
		k1:       binary.LittleEndian.Uint64(s.seed[8:]),
		requests: requests,
		owner:    s.owner,
	}
	if !requests {
		t.skipped = s.skipped
	}
	return t
}

// requestName appends the name of a request to b: the length of the key (1 byte), the key and the request ID.
func requestName(b []byte, key, request string) []byte {
	return append(append(append(b, byte(len(key))), key...), request...)
}

func splitName(name []byte) (key, request []byte) {
	end := 1 + int(name[0])
	return name[1:end], name[end:]
}

// Get returns the last value of a key.
func (s *Set) Get(key string) (int64, bool) {
	if s == nil {
		return 0, false
	}
	t := s.trie(false)
	name := []byte(key)
	v, at := t.get(s.keys.root, t.hash(name), name)
	return v, at.found
}

// All yields each key with its last value, in no particular order.
func (s *Set) All(yield func(key string, last int64) bool) {
	if s != nil {
		t := s.trie(false)
		t.all(s.keys.root, func(name []byte, v int64) bool { return yield(string(name), v) })
	}
}

// Request is a stored idempotent request.
type Request struct {
	Key, ID string
	Value   int64
}

// Request returns the value that is stored for a key and a request ID.
func (s *Set) Request(key, request string) (int64, bool) {
	if s == nil || len(key) > MaxKey {
		return 0, false
	}

	var buffer [maxName]byte
	t := s.trie(true)
	name := requestName(buffer[:0], key, request)
	hash := t.hash(name)

	v, at := t.get(s.newer.root, hash, name)
	if !at.found {
		v, at = t.get(s.older.root, hash, name)
	}

	return v, at.found
}
