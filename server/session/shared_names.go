package session

import (
	"hash/maphash"
	"math/rand/v2"
	"sync/atomic"
	"weak"

	lru "github.com/hashicorp/golang-lru/v2"

	"seqd/engine"
)

// Size limits of sharedNames. It takes at most 12 MB.
const (
	nameSets      = 1 << 14
	nameWays      = 4
	maxNameScopes = 1024
	maxSharedText = 128 // Maximum length of a cached SQL text, in bytes.
)

// sharedNames caches the resolution of sequence names for all sessions. An application with thousands of sequences
// would otherwise resolve each name once per session. The cache is set-associative, so a lookup needs no lock.
type sharedNames struct {
	seed      maphash.Seed
	sets      atomic.Pointer[[nameSets]nameSet] // Nil until the first name is added.
	scopes    *lru.Cache[nameScope, uint64]     // The number of each recently used scope.
	lastScope atomic.Uint64
}

type nameSet [nameWays]atomic.Pointer[sharedName]

// nameScope holds everything that the resolution of a name depends on.
type nameScope struct {
	catalog    weak.Pointer[engine.Catalog]
	database   engine.OID
	resolution string
}

// sharedName is an immutable entry of sharedNames.
type sharedName struct {
	scope uint64
	text  string // The name, or the SQL text of a Query message that contains it.
	hash  uint32
	oid   engine.OID
	// text[from:to] is the name.
	from, to uint8
}

func newSharedNames() *sharedNames {
	scopes, err := lru.New[nameScope, uint64](maxNameScopes)
	if err != nil {
		panic(err) // Unreachable: the size is a positive constant.
	}
	return &sharedNames{seed: maphash.MakeSeed(), scopes: scopes}
}

// number returns the number of a scope. Different scopes never have the same number.
func (c *sharedNames) number(scope nameScope) uint64 {
	n, ok := c.scopes.Get(scope)
	if !ok {
		n = c.lastScope.Add(1)
		c.scopes.Add(scope, n)
	}
	return n
}

func (c *sharedNames) hash(scope uint64, name []byte) uint32 {
	return uint32(maphash.Bytes(c.seed, name) + scope)
}

// get returns the entry for a name, or nil.
func (c *sharedNames) get(scope uint64, name []byte) *sharedName {
	sets := c.sets.Load()
	if sets == nil {
		return nil
	}
	hash := c.hash(scope, name)
	set := &sets[hash%nameSets]
	for i := range set {
		if e := set[i].Load(); e != nil && e.hash == hash && e.scope == scope && e.text[e.from:e.to] == string(name) {
			return e
		}
	}
	return nil
}

// add caches a name together with the SQL text before and after it. If its set is full, add evicts an entry of an
// older scope, or else a random entry.
func (c *sharedNames) add(scope uint64, oid engine.OID, head, name, tail []byte) {
	sets := c.sets.Load()
	if sets == nil {
		sets = new([nameSets]nameSet)
		c.sets.Store(sets) // A concurrent call may replace the table, which only loses entries.
	}
	if len(head)+len(name)+len(tail) > maxSharedText {
		head, tail = nil, nil
	}
	hash := c.hash(scope, name)
	set, victim, oldest := &sets[hash%nameSets], rand.IntN(nameWays), scope
	for i := range set {
		e := set[i].Load()
		if e == nil {
			victim = i
			break
		}
		if e.scope < oldest {
			victim, oldest = i, e.scope
		}
	}
	set[victim].Store(&sharedName{scope: scope, hash: hash, oid: oid, text: string(head) + string(name) + string(tail),
		from: uint8(len(head)), to: uint8(len(head) + len(name))})
}

// purge discards all entries.
func (c *sharedNames) purge() { c.sets.Store(nil) }
