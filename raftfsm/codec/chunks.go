package codec

import (
	"errors"
	"fmt"
	"slices"

	"seqd/engine"
)

// Chunk is a portion of a transaction that is too large for one log entry. A single huge entry would block the Raft
// log while it is being written and replicated.
//
// Chunks have no effect by themselves. The state machine keeps them until the transaction's Commit arrives, with
// the chunk ID in Entry.Join. It then applies the writes of the chunks, followed by the writes of the Commit. The
// chunks are discarded if another transaction's chunk or an entry from another term arrives first.
type Chunk struct {
	ID     uint64 // shared by all chunks of a transaction; see ChunkID
	Writes []engine.Write
	Rows   []engine.ChangeRows
	Keys   []engine.ChangeKeys
}

// chunkBits is the number of low bits in a chunk ID that hold a counter of chunked transactions. The remaining bits
// hold the Raft term.
const chunkBits = 24

// ChunkID returns the chunk ID for the n-th chunked transaction of a term.
func ChunkID(term, n uint64) uint64 { return term<<chunkBits | n%(1<<chunkBits) }

// Term returns the Raft term in which the chunk was proposed.
func (p *Chunk) Term() uint64 { return p.ID >> chunkBits }

func appendChunk(b []byte, p *Chunk) []byte {
	b = appendUint(b, 1, p.ID)
	for _, w := range p.Writes {
		b = appendMessage(b, 2, func(b []byte) []byte { return appendWrite(b, w) })
	}
	return appendAll(appendAll(b, 3, p.Rows, appendChangeRows), 4, p.Keys, appendChangeKeys)
}

func decodeChunk(b []byte, p *Chunk) error {
	err := eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return x.uint(&p.ID)
		case 2:
			return embedded(x, func(b []byte) error {
				w, err := decodeWrite(b)
				p.Writes = append(p.Writes, w)
				return err
			})
		case 3:
			return repeated(x, &p.Rows, decodeChangeRows)
		case 4:
			return repeated(x, &p.Keys, decodeChangeKeys)
		}
		return errUnknownField
	})
	if err == nil && (p.ID == 0 || len(p.Writes)+len(p.Rows)+len(p.Keys) == 0) {
		err = errMalformed
	}
	return err
}

// chunk decodes a Chunk record, which has the same encoding as in a log entry.
func (l *loader) chunk(b []byte) error {
	var p Chunk
	if err := decodeChunk(b, &p); err != nil {
		return err
	}
	if list := l.cluster.Chunks; len(list) > 0 && list[0].ID != p.ID {
		return errors.New("the snapshot contains parts of more than one uncommitted transaction, but at most one is allowed")
	}
	l.cluster.Chunks = append(l.cluster.Chunks, p)
	return nil
}

// Encodable returns the error that EncodeEntry would return for e, without encoding it.
func Encodable(e Entry) error {
	if _, err := typeOf(e); err != nil {
		return err
	}
	if slices.Contains(e.OfflineConfirmed, 0) {
		return errors.New("cannot encode the confirmation of a change to an offline sequence: 0 is not a valid Raft log index")
	}
	for _, w := range writesOf(e) {
		switch w.(type) {
		case *engine.PutSequence, *engine.DropSequence, *engine.Put, *engine.Drop:
		default:
			return fmt.Errorf("cannot encode a catalog write of type %T", w)
		}
	}
	return checkKeys(e)
}
