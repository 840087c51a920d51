package engine

import (
	"fmt"
	"hash/fnv"
)

// OwnKeyChanges holds the keys and requests that a transaction had changed when one of its statements began. The
// zero value has no changes.
type OwnKeyChanges struct {
	index *keyChangeIndex
	count int // the number of elements of Tx.KeyChanges at that time
	// Discarded is set if the transaction had discarded all committed keys.
	Discarded bool
}

// KeyChangeKind is a kind of change to the keys of a sequence.
type KeyChangeKind byte

// The kinds of changes. Loading a request also counts as loading its key.
const (
	KeyLoaded KeyChangeKind = iota
	KeyDeleted
	KeysSkipped // every key of the sequence has moved
	RequestLoaded
	RequestDeleted
)

// KeyChange describes changes for OwnKeyChanges.Has.
type KeyChange struct {
	Kind         KeyChangeKind
	Sequence     OID
	Key, Request string
	// AnyKey and AnyRequest stand for all values of a field, which must then be empty. Only RequestLoaded supports
	// AnyRequest, and the deletions support neither.
	AnyKey, AnyRequest bool
}

// keyChangeIndex finds a transaction's changes to keys. It only grows, so that older statements can keep using it.
//
// It holds only hashes, so that its size is similar to what the changes count toward RowUsage.Written. A collision of
// 64 bits could make Has report a change wrongly, but never hides one.
type keyChangeIndex struct {
	first map[keyChangeHash]int32 // the first element of Tx.KeyChanges that has each change
	moved []OID                   // the sequences with a load or a skip
	read  int                     // the number of elements that the index covers
}

// keyChangeHash is an array because a uint64 would add padding to each entry of a map.
type keyChangeHash [8]byte

func (c KeyChange) hash() (sum keyChangeHash) {
	h := fnv.New64a()
	fmt.Fprintf(h, "%d %d %t %t %s\x00%s", c.Kind, c.Sequence, c.AnyKey, c.AnyRequest, c.Key, c.Request)
	return keyChangeHash(h.Sum(sum[:0]))
}

// OwnKeyChanges returns the changes that the transaction has made so far. It reads each change only once. The receiver
// may be nil.
func (t *Tx) OwnKeyChanges() OwnKeyChanges {
	if t == nil {
		return OwnKeyChanges{}
	}
	if t.keyIndex == nil {
		t.keyIndex = &keyChangeIndex{first: map[keyChangeHash]int32{}}
	}

	t.openKeys = nil // An element must not grow after it has been read.

	x := t.keyIndex
	for changes := t.KeyChanges(); x.read < len(changes); x.read++ {
		x.add(&changes[x.read])
	}

	return OwnKeyChanges{index: x, count: x.read, Discarded: t.keys.dropped && t.keys.cascade}
}

func (x *keyChangeIndex) add(c *ChangeKeys) {
	note := func(change KeyChange) {
		change.Sequence = c.Sequence
		hash := change.hash()
		if _, ok := x.first[hash]; ok {
			return
		}

		x.first[hash] = int32(x.read)
		if change.AnyKey && change.Kind != RequestLoaded {
			x.moved = append(x.moved, c.Sequence)
		}
	}
	load := func(key string) {
		note(KeyChange{Kind: KeyLoaded, Key: key})
		note(KeyChange{Kind: KeyLoaded, AnyKey: true})
	}

	if c.Skip > 0 {
		note(KeyChange{Kind: KeysSkipped, AnyKey: true})
	}

	for _, k := range c.Load {
		load(k.Key)
	}
	for _, k := range c.Delete {
		note(KeyChange{Kind: KeyDeleted, Key: k.Key})
	}

	for _, q := range c.Requests {
		load(q.Key)
		note(KeyChange{Kind: RequestLoaded, Key: q.Key, Request: q.ID})
		note(KeyChange{Kind: RequestLoaded, Key: q.Key, AnyRequest: true})
		note(KeyChange{Kind: RequestLoaded, AnyKey: true, AnyRequest: true})
	}
	for _, q := range c.DeleteRequests {
		note(KeyChange{Kind: RequestDeleted, Key: q.Key, Request: q.ID})
	}
}

// Has reports whether the transaction had made a change.
func (o OwnKeyChanges) Has(c KeyChange) bool {
	if o.count == 0 {
		return false
	}
	at, ok := o.index.first[c.hash()]
	return ok && int(at) < o.count
}

// Moved returns a list that includes every sequence whose keys the transaction had loaded or skipped. The caller must
// not modify it.
func (o OwnKeyChanges) Moved() []OID {
	if o.count == 0 {
		return nil
	}
	return o.index.moved
}
