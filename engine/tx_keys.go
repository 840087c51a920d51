package engine

import (
	"strings"

	"seqd/engine/bigslice"
	"seqd/engine/counters"
	"seqd/engine/sequence"
)

// txKeys holds a transaction's changes to keys. A savepoint is a copy of this struct.
//
// Invariant: an element of changes is modified only while Tx.openKeys refers to it, and a savepoint clears that map.
type txKeys struct {
	changes []ChangeKeys
	// dropped is set if the transaction has dropped the extension. That discards the changes before the index first.
	dropped bool
	first   int
	cascade bool             // see Tx.DiscardKeys
	resumed dense[keyResume] // keyed by sequence
	// restoring is set if the changes may use the reserve of the key memory.
	restoring bool
}

// keyResume is what a transaction knows about the calls of seqd.resume_keys for one sequence.
type keyResume struct {
	known     bool   // NoteKeyOffset has been called
	deferred  bool   // DeferKeyOffset has been called
	committed uint64 // the argument of NoteKeyOffset
	own       bool   // the transaction has called ResumeKeys
	skip      uint64 // the sum of the arguments of ResumeKeys
}

// RestoreRoom is the value of Commit.KeyRoom with which a session asks the leader for the whole reserve of the key
// memory. The leader replaces it with a number of bytes.
const RestoreRoom = UnlimitedRoom - 1

// maxChangeKeys is the maximum number of changes in one ChangeKeys, so that a large commit can be split into chunks
// between the elements of Commit.Keys.
const maxChangeKeys = 512

// The memory that a transaction needs for a ChangeKeys and for one change, excluding the strings, in bytes.
const (
	changeKeysBytes = 128
	keyChangeBytes  = 40
)

// LoadKey creates a key or moves it forward when the transaction commits.
func (t *Tx) LoadKey(seq *Sequence, key string, last int64) error {
	c, err := t.changeKeys(seq, key, "")
	if err == nil {
		c.Load = append(c.Load, KeyValue{strings.Clone(key), last})
	}
	return err
}

// LoadRequest stores a request and moves its key forward when the transaction commits. See ChangeKeys.Unique.
func (t *Tx) LoadRequest(seq *Sequence, key, request string, value int64, unique bool) error {
	c, err := t.changeKeys(seq, key, request)
	if err == nil {
		c.Unique = c.Unique || unique
		c.Requests = append(c.Requests, counters.Request{
			Key:   strings.Clone(key),
			ID:    strings.Clone(request),
			Value: value,
		})
	}
	return err
}

// DeleteKey deletes a key and its requests when the transaction commits. The last argument is the value that the
// transaction read. The deletion does not affect the keys and requests that the transaction itself loads.
func (t *Tx) DeleteKey(seq *Sequence, key string, seen int64) error {
	c, err := t.changeKeys(seq, key, "")
	if err == nil {
		c.Delete = append(c.Delete, KeyValue{strings.Clone(key), seen})
	}
	return err
}

// DeleteRequest is like DeleteKey for one request. Its key keeps its value.
func (t *Tx) DeleteRequest(seq *Sequence, key, request string, seen int64) error {
	c, err := t.changeKeys(seq, key, request)
	if err == nil {
		c.DeleteRequests = append(c.DeleteRequests, counters.Request{
			Key:   strings.Clone(key),
			ID:    strings.Clone(request),
			Value: seen,
		})
	}
	return err
}

// ResumeKeys ends the suspension of a sequence when the transaction commits. It also makes the counter of every
// key skip the given number of values, including keys that are created later. The counters skip values even if the
// sequence is not suspended.
func (t *Tx) ResumeKeys(seq *Sequence, skip uint64) error {
	c, err := t.changeKeys(seq, "", "")
	if err == nil {
		c.Resume = true
		c.Skip = skip
		r, _ := denseGet(t.keys.resumed, seq.OID)
		r.own = true
		r.skip += skip
		densePut(&t.keys.resumed, seq.OID, r)
		delete(t.openKeys, seq.OID) // later changes must be executed after this one
	}

	return err
}

// SuspendKeys suspends the per-key counters of a sequence when the transaction commits. Calls that pass a key then
// fail until ResumeKeys is called.
func (t *Tx) SuspendKeys(seq *Sequence) error {
	c, err := t.changeKeys(seq, "", "")
	if err == nil {
		c.Suspend = true
		delete(t.openKeys, seq.OID) // later changes must be executed after this one
	}
	return err
}

// RaiseKeyOffset makes the future keys of a sequence skip at least the given number of values, when the transaction
// commits.
func (t *Tx) RaiseKeyOffset(seq *Sequence, offset uint64) error {
	c, err := t.changeKeys(seq, "", "")
	if err == nil {
		c.MinOffset = offset
		delete(t.openKeys, seq.OID) // later changes must be executed after this one
	}
	return err
}

// ClearKeyOffset makes the future keys of a sequence start at START, when the transaction commits.
func (t *Tx) ClearKeyOffset(seq *Sequence) error {
	c, err := t.changeKeys(seq, "", "")
	if err == nil {
		c.ClearOffset = true
		densePut(&t.keys.resumed, seq.OID, keyResume{known: true, own: t.ResumesKeys(seq.OID)})
		delete(t.openKeys, seq.OID) // later changes must be executed after this one
	}

	return err
}

// TouchKeys makes the commit change Database.KeysVersion. The commit fails with 40001 (serialization_failure) if
// another transaction changes that version first.
func (t *Tx) TouchKeys() error {
	x := t.Get(keysExtensionKey)
	if x == nil {
		return ErrNoKeysExtension()
	}
	return t.Put(x)
}

// ResumesKeys reports whether the transaction has called ResumeKeys for a sequence.
func (t *Tx) ResumesKeys(seq OID) bool {
	r, _ := denseGet(t.keys.resumed, seq)
	return r.own
}

// KeySkip returns the number of values that the transaction's calls of ResumeKeys make each key of a sequence skip.
func (t *Tx) KeySkip(seq OID) uint64 {
	r, _ := denseGet(t.keys.resumed, seq)
	return r.skip
}

// NoteKeyOffset records the committed result of counters.Set.Offset for a sequence.
func (t *Tx) NoteKeyOffset(seq OID, offset uint64) {
	r, _ := denseGet(t.keys.resumed, seq)
	r.known = true
	r.committed = offset
	densePut(&t.keys.resumed, seq, r)
}

// DeferKeyOffset records that the transaction loads keys of a sequence without knowing its offset yet.
func (t *Tx) DeferKeyOffset(seq OID) {
	r, _ := denseGet(t.keys.resumed, seq)
	r.deferred = true
	densePut(&t.keys.resumed, seq, r)
}

// DefersKeyOffset reports whether DeferKeyOffset has been called.
func (t *Tx) DefersKeyOffset(seq OID) bool {
	r, _ := denseGet(t.keys.resumed, seq)
	return r.deferred
}

// KeyOffset returns the number of values that a new key of a sequence will skip after the transaction has committed.
// The second result is false until NoteKeyOffset has been called.
func (t *Tx) KeyOffset(seq OID) (offset uint64, known bool) {
	r, _ := denseGet(t.keys.resumed, seq)
	return sequence.AddSaturated(r.committed, r.skip), r.known
}

// UseKeyReserve makes the commit ask for RestoreRoom.
func (t *Tx) UseKeyReserve() { t.keys.restoring = true }

// TakeKeys returns the result of Commit, and removes the changes from the transaction, which can then collect more.
// The transaction must have changed nothing but keys, and must not roll back to a savepoint afterward.
func (t *Tx) TakeKeys() *Commit {
	c := t.Commit()
	t.keys.changes = nil
	t.keys.first = 0
	t.openKeys = nil
	t.keySummaries = nil
	t.keyIndex = nil
	t.usage = RowUsage{}
	return c
}

// KeyChanges returns the pending changes to keys. The caller must not modify them.
func (t *Tx) KeyChanges() []ChangeKeys {
	if t == nil {
		return nil
	}
	return t.keys.changes[t.keys.first:]
}

// changeKeys validates one change, counts it toward RowUsage.Written, and returns the ChangeKeys to add it to.
func (t *Tx) changeKeys(seq *Sequence, key, request string) (*ChangeKeys, error) {
	if err := CheckKeyed(seq); err != nil {
		return nil, err
	}
	if err := CheckKey(key, request); err != nil {
		return nil, err
	}

	t.usage.Written += int64(keyChangeBytes + len(key) + len(request))
	return t.openChange(seq.OID), nil
}

// openChange returns the ChangeKeys that the next change to a sequence is added to.
func (t *Tx) openChange(seq OID) *ChangeKeys {
	i, ok := t.openKeys[seq]
	if !ok || t.keys.changes[i].Len() == maxChangeKeys {
		if t.openKeys == nil {
			t.openKeys = map[OID]int{}
		}
		i = len(t.keys.changes)
		t.openKeys[seq], t.keys.changes = i, bigslice.Append(t.keys.changes, ChangeKeys{Sequence: seq})
		t.usage.Written += changeKeysBytes
	}

	return &t.keys.changes[i]
}

// DiscardKeys permits the transaction to discard keys, key offsets and suspensions by dropping KeysExtension. Without
// this call, the commit keeps them if the extension exists again by then, and otherwise fails if there are any.
func (t *Tx) DiscardKeys() { t.keys.cascade = true }

// DiscardsKeys reports whether the transaction has called DiscardKeys.
func (t *Tx) DiscardsKeys() bool { return t.keys.cascade }

// dropKeys records that the transaction has dropped the extension.
func (t *Tx) dropKeys() {
	t.keys.dropped = true
	t.keys.first = len(t.keys.changes)
	t.openKeys = nil
	t.keySummaries = nil
	t.keyIndex = nil
}

// rollbackKeys undoes the changes to keys since a savepoint.
func (t *Tx) rollbackKeys(saved txKeys) {
	n := min(len(saved.changes), len(t.keys.changes))
	if n < len(t.keys.changes) || saved.first != t.keys.first {
		t.keySummaries = nil
		t.keyIndex = nil
	}

	clear(t.keys.changes[n:])
	changes := t.keys.changes[:n]
	t.keys = saved
	t.openKeys = nil
	t.keys.changes = changes
	t.keys.first = min(saved.first, n)
}

// addKeys adds the changes to keys to c, except those of sequences that the transaction has dropped.
func (t *Tx) addKeys(c *Commit) {
	if i, written := t.at[keysExtensionKey]; written && t.keys.dropped {
		// Dropping an extension and creating it again results in a single write, which replaces the extension.
		put, again := t.writes[i].(*Put)
		c.ClearKeys = again && put.Expect != 0 && t.keys.cascade
		c.KeepKeys = !again && !t.keys.cascade
	}

	for _, change := range t.KeyChanges() {
		if _, exists := t.Get(RelationKey(change.Sequence)).(*Sequence); exists {
			c.Keys = append(c.Keys, change)
			c.KeyRoom = UnlimitedRoom
		}
	}

	if t.keys.restoring && len(c.Keys) > 0 {
		c.KeyRoom = RestoreRoom
	}
}
