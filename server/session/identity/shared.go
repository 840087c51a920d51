package identity

import (
	"hash/maphash"
	"math/rand/v2"
	"sync/atomic"
	"unsafe"
	"weak"

	lru "github.com/hashicorp/golang-lru/v2"

	"seqd/engine"
)

// Size limits of SharedNames. It takes at most 12 MB.
const (
	nameSets      = 1 << 14
	nameWays      = 4
	maxNameScopes = 1024
	// MaxSharedText is the maximum length of a cached name or SQL text, in bytes.
	MaxSharedText = 128
)

// SharedNames caches the resolution of sequence names for all sessions. An application with thousands of sequences
// would otherwise resolve each name once per session. The cache is set-associative, so a lookup needs no lock.
type SharedNames struct {
	seed      maphash.Seed
	sets      atomic.Pointer[[nameSets]nameSet] // Nil until the first name is added.
	scopes    *lru.Cache[Scope, uint64]         // The number of each recently used scope.
	lastScope atomic.Uint64
}

type nameSet [nameWays]atomic.Pointer[SharedName]

// Scope holds everything that the resolution of a name depends on. The catalog and the role also decide whether the
// name's schema may be used.
type Scope struct {
	Catalog    weak.Pointer[engine.Catalog]
	Database   engine.OID
	Role       engine.OID
	Resolution string // The result of Identity.ResolutionKey.
}

// SharedName is an immutable entry of SharedNames.
type SharedName struct {
	scope uint64
	Text  string // The name, or the SQL text of a statement that contains it.
	hash  uint32
	OID   engine.OID
	// Text[from:to] is the name.
	from, to uint8
	// buffer holds the bytes of Text. In an allocation of their own, they would cost each lookup another cache miss.
	buffer [MaxSharedText]byte
}

// Between reports whether Text consists of head, the name and tail.
func (e *SharedName) Between(head, tail string) bool {
	return e.Text[:e.from] == head && e.Text[e.to:] == tail
}

// NewSharedNames returns an empty cache.
func NewSharedNames() *SharedNames {
	scopes, err := lru.New[Scope, uint64](maxNameScopes)
	if err != nil {
		panic(err) // Unreachable: the size is a positive constant.
	}
	return &SharedNames{seed: maphash.MakeSeed(), scopes: scopes}
}

// Number returns the number of a scope. Different scopes never have the same number.
func (c *SharedNames) Number(scope Scope) uint64 {
	n, ok := c.scopes.Get(scope)
	if !ok {
		n = c.lastScope.Add(1)
		c.scopes.Add(scope, n)
	}
	return n
}

func (c *SharedNames) hash(scope uint64, name []byte) uint32 {
	return uint32(maphash.Bytes(c.seed, name) + scope)
}

// Get returns the entry for a name, or nil.
func (c *SharedNames) Get(scope uint64, name []byte) *SharedName {
	sets := c.sets.Load()
	if sets == nil {
		return nil
	}

	hash := c.hash(scope, name)
	set := &sets[hash%nameSets]
	for i := range set {
		if e := set[i].Load(); e != nil && e.hash == hash && e.scope == scope && e.Text[e.from:e.to] == string(name) {
			return e
		}
	}

	return nil
}

// Add caches a name together with the SQL text before and after it. If its set is full, Add evicts an entry of an
// older scope, or else a random entry. The name must not be longer than MaxSharedText.
func (c *SharedNames) Add(scope uint64, oid engine.OID, head string, name []byte, tail string) {
	sets := c.sets.Load()
	if sets == nil {
		sets = new([nameSets]nameSet)
		c.sets.Store(sets) // A concurrent call may replace the table, which only loses entries.
	}
	if len(head)+len(name)+len(tail) > MaxSharedText {
		head = ""
		tail = ""
	}

	hash := c.hash(scope, name)
	set := &sets[hash%nameSets]
	victim := rand.IntN(nameWays)
	oldest := scope
	for i := range set {
		e := set[i].Load()
		if e == nil {
			victim = i
			break
		}
		if e.scope < oldest {
			victim = i
			oldest = e.scope
		}
	}

	e := &SharedName{scope: scope, hash: hash, OID: oid, from: uint8(len(head)), to: uint8(len(head) + len(name))}
	text := append(append(append(e.buffer[:0], head...), name...), tail...)
	e.Text = unsafe.String(&e.buffer[0], len(text))
	set[victim].Store(e)
}

// Purge discards all entries.
func (c *SharedNames) Purge() { c.sets.Store(nil) }
