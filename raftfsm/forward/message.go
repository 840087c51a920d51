package forward

import (
	"encoding/binary"
	"slices"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
)

// Kinds of request. For compatibility between releases, numbers are never reused and message formats never change.
// A new format needs a new kind.
const (
	kindNext        byte = 1  // One fetch for each of many sessions; never waits for a lock.
	kindNextAlone   byte = 2  // One fetch; waits for locks.
	kindSetVal      byte = 3  // A codec.Entry with a SetVal; never waits for a lock.
	kindCommit      byte = 4  // A codec.Entry with a Commit.
	kindPosition    byte = 5  // Read a sequence's exact position.
	kindOIDs        byte = 6  // Allocate OIDs.
	kindLock        byte = 7  // See allocator.Lock.
	kindAwaitUnlock byte = 8  // See allocator.AwaitUnlock.
	kindUnlock      byte = 9  // Release a session's sequence locks.
	kindAttach      byte = 10 // Stays open for as long as the gateway needs its sequence locks.
	kindCheckpoint  byte = 11 // See node.Checkpoint.
	kindApplied     byte = 12 // Read the leader's applied log index.
	kindCacheLease  byte = 13 // Request a cache lease; returns a log index and a duration in ms.
	kindAhead       byte = 14 // Refill a node cache; returns zero or one fetch.
	kindLockKey     byte = 15 // See allocator.LockKey.
	kindRenewKeys   byte = 16 // Renew or reclaim advisory locks.
	kindUnlockKey   byte = 17 // Release a lock that was taken with kindLockKey.
	kindBranch      byte = 18 // A codec.Entry with a CreateDatabase.
	kindDropDB      byte = 19 // A codec.Entry with a DropDatabase.
	kindReplaced    byte = 20 // Read a sequence's recently overwritten positions.
	kindReturn      byte = 21 // Return unused values from a node cache; see allocator.Return.
	kindRange       byte = 22 // See allocator.NextRange; waits for locks.
	kindWorkers     byte = 23 // An engine.WorkerRequest.
	kindReport      byte = 24 // A usage.Report; the reply is delayed by up to a second.
	kindUses        byte = 25 // Read the usage statistics of a database's sequences.
	kindLockRows    byte = 26 // An allocator.RowRequest.
	kindExecute     byte = 27 // An allocator.Held, and a codec.Entry unless only the locks are checked.
	kindReclaimed   byte = 28 // See allocator.KeysReclaimed.
)

// maxBatch is the maximum number of fetches in one kindNext request.
const maxBatch = 1 << 13

// request is a decoded request of any kind. The first four fields are always sent. The others are sent only for the
// kinds that their comments name.
type request struct {
	gateway uint64
	// applied is the log index that the gateway has applied. The request refers to objects in the gateway's
	// catalog, so the leader must first apply the same index.
	applied uint64
	owner   uint32 // Process ID of the session.
	id      engine.SequenceID

	owners []uint64   // kindNext: the session of each fetch, sent as 32 bits.
	entry  []byte     // The encoded codec.Entry, or for kindReport the report as JSON.
	work   int        // Length of entry before compression; not sent.
	count  uint32     // Number of OIDs or values, for kindOIDs and kindAhead.
	size   uint64     // Number of values, for kindRange.
	keys   []ownedKey // kindRenewKeys; exactly one for kindLockKey and kindUnlockKey.
	try    bool       // Do not wait for the lock; for kindLockKey.

	returned []allocator.Returned // Unused cached values, for kindReturn.
	workers  engine.WorkerRequest // Payload of kindWorkers.
	rows     allocator.RowRequest // Payload of kindLockRows.
	held     allocator.Held       // The session's locks, for kindExecute; Owner is not sent.
	node     string               // The sender's node ID, for kindReclaimed.
}

func (q *request) encode(kind byte) []byte {
	b := make([]byte, 0, 32+len(q.entry)+3*len(q.owners))
	b = binary.AppendUvarint(b, q.gateway)
	b = binary.AppendUvarint(b, q.applied)
	b = binary.AppendUvarint(b, uint64(q.owner))
	b = binary.AppendUvarint(b, uint64(q.id.Database))
	b = binary.AppendUvarint(b, uint64(q.id.Sequence))
	switch kind {
	case kindNext:
		b = binary.AppendUvarint(b, uint64(len(q.owners)))
		for _, o := range q.owners {
			b = binary.AppendUvarint(b, uint64(uint32(o)))
		}
	case kindSetVal, kindCommit, kindBranch, kindDropDB, kindReport:
		b = appendBytes(b, q.entry)
	case kindOIDs, kindAhead:
		b = binary.AppendUvarint(b, uint64(q.count))
	case kindRange:
		b = binary.AppendUvarint(b, q.size)
	case kindLockKey, kindRenewKeys, kindUnlockKey:
		b = appendBool(appendKeys(b, q.keys), q.try)
	case kindReturn:
		b = appendReturned(b, q.returned)
	case kindLockRows:
		b = appendRowRequest(b, &q.rows)
	case kindExecute:
		b = appendBytes(appendHeld(b, &q.held), q.entry)
	case kindReclaimed:
		b = appendBytes(b, q.node)
	case kindWorkers:
		b = appendWorkerID(append(b, byte(q.workers.Do)), &q.workers.ID)
	}
	return b
}

func (q *request) decode(kind byte, b []byte) error {
	r := reader{b: b}
	q.gateway, q.applied, q.owner = r.uint(), r.uint(), r.uint32()
	q.id = engine.SequenceID{Database: engine.OID(r.uint32()), Sequence: engine.OID(r.uint32())}
	switch kind {
	case kindNext:
		n := r.count(maxBatch)
		if n == 0 {
			return errMalformed
		}
		q.owners = slices.Grow(q.owners[:0], n)[:n]
		for i := range q.owners {
			q.owners[i] = uint64(r.uint32())
		}
	case kindSetVal, kindCommit, kindBranch, kindDropDB, kindReport:
		q.entry = r.bytes()
	case kindOIDs, kindAhead:
		q.count = r.uint32()
	case kindRange:
		q.size = r.uint()
	case kindLockKey, kindRenewKeys, kindUnlockKey:
		q.keys, q.try = r.keys(), r.bool()
	case kindReturn:
		q.returned = r.returned()
	case kindLockRows:
		q.rows = r.rowRequest()
	case kindExecute:
		q.held, q.entry = r.held(), r.bytes()
	case kindReclaimed:
		q.node = r.string()
	case kindWorkers:
		q.workers = engine.WorkerRequest{Do: engine.WorkerAction(r.byte()), ID: r.workerID()}
	}
	return r.end()
}

// status is the outcome of a request.
type status byte

const (
	statusDone       status = 0 // Success; followed by a body that depends on the kind.
	statusNotServing status = 1 // Not the leader, no effect; followed by the leader's address, if known.
	statusBlocked    status = 2 // The sequence is locked; no effect.
	statusRejected   status = 3 // Failure; followed by the error. Any command was not proposed.
	statusUnknown    status = 4 // The command was proposed, and its outcome is unknown.
)

// reply is the decoded header of a reply, and a reader for its body.
type reply struct {
	status  status
	applied uint64 // The leader's applied log index after it handled the request.
	leader  string // The leader's address, for statusNotServing.
	err     *sqlstate.Error
	body    reader // The remaining bytes, for statusDone.
	from    *route // The leader that replied.
}

func (p *reply) encode() []byte { return p.appendTo(make([]byte, 0, 64)) }

func (p *reply) appendTo(b []byte) []byte {
	b = append(b, byte(p.status))
	b = binary.AppendUvarint(b, p.applied)
	switch p.status {
	case statusNotServing:
		b = appendBytes(b, p.leader)
	case statusRejected:
		b = appendError(b, p.err)
	}
	return b
}

// decode decodes the header. For statusDone, the caller must then read p.body.
func (p *reply) decode(b []byte) error {
	r := reader{b: b}
	p.status, p.applied = status(r.byte()), r.uint()
	switch p.status {
	case statusDone:
		p.body = r
		if r.failed {
			return errMalformed
		}
		return nil
	case statusNotServing:
		p.leader = r.string()
	case statusRejected:
		p.err = r.error()
	case statusBlocked, statusUnknown:
	default:
		return errMalformed
	}
	return r.end()
}

func appendError(b []byte, e *sqlstate.Error) []byte {
	b = appendBytes(b, e.Severity)
	b = appendBytes(b, e.Code)
	b = appendBytes(b, e.Message)
	b = appendBytes(b, e.Detail)
	b = appendBytes(b, e.Hint)
	b = appendBytes(b, e.Where)
	return binary.AppendVarint(b, int64(e.Position))
}

func (r *reader) error() *sqlstate.Error {
	return &sqlstate.Error{
		Severity: sqlstate.Severity(r.string()), Code: sqlstate.Code(r.string()),
		Message: r.string(), Detail: r.string(), Hint: r.string(), Where: r.string(),
		Position: int(r.int()),
	}
}

func appendState(b []byte, s sequence.State) []byte {
	b = binary.AppendVarint(b, s.LastValue)
	b = binary.AppendVarint(b, s.LogCount)
	return appendBool(b, s.IsCalled)
}

func appendBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

func (r *reader) state() sequence.State {
	return sequence.State{LastValue: r.int(), LogCount: r.int(), IsCalled: r.bool()}
}

func appendPosition(b []byte, p engine.Position) []byte {
	b = appendState(b, p.State)
	return binary.AppendUvarint(binary.AppendUvarint(b, p.Epoch), p.Serial)
}

func (r *reader) position() engine.Position {
	return engine.Position{State: r.state(), Epoch: r.uint(), Serial: r.uint()}
}

func appendReplaced(b []byte, list []allocator.Replaced) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, r := range list {
		b = appendState(binary.AppendUvarint(b, r.By), r.State)
	}
	return b
}

func (r *reader) replaced() (list []allocator.Replaced) {
	for range r.count(1 << 10) {
		list = append(list, allocator.Replaced{By: r.uint(), State: r.state()})
	}
	return list
}

func appendResult(b []byte, r engine.Result) []byte {
	b = appendBool(b, r.Err != nil)
	if r.Err != nil {
		b = appendError(b, r.Err)
	}
	b = binary.AppendUvarint(b, uint64(len(r.Effects)))
	for i := range r.Effects {
		e := &r.Effects[i]
		b = append(b, byte(e.Kind))
		b = binary.AppendUvarint(b, uint64(e.ID.Database))
		b = binary.AppendUvarint(b, uint64(e.ID.Sequence))
		b = binary.AppendUvarint(b, e.Epoch)
		b = binary.AppendVarint(b, e.Block.First)
		b = binary.AppendVarint(b, e.Block.Last)
		b = binary.AppendVarint(b, e.Block.Increment)
		b = appendState(b, e.State)
	}
	return b
}

func (r *reader) result() (v engine.Result) {
	if r.bool() {
		v.Err = r.error()
	}
	n := r.count(1 << 24)
	for range n {
		e := engine.Effect{Kind: engine.EffectKind(r.byte())}
		e.ID = engine.SequenceID{Database: engine.OID(r.uint32()), Sequence: engine.OID(r.uint32())}
		e.Epoch = r.uint()
		e.Block = sequence.Block{First: r.int(), Last: r.int(), Increment: r.int()}
		e.State = r.state()
		if r.failed {
			break
		}
		v.Effects = append(v.Effects, e)
	}
	return v
}
