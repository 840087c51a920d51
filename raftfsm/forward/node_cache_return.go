package forward

import (
	"context"
	"encoding/binary"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/allocator"
)

// A node that shuts down gives its unused cached values back to the leader. This avoids a gap in sequences with
// order=node. The leader can reuse a returned block only after all later blocks have been returned too (see
// allocator.Return).

const (
	// returnTimeout limits the time that a shutdown spends giving unused cached values back to the leader.
	returnTimeout = time.Second
	// maxReturnedBlocks is the maximum number of blocks in one kindReturn request.
	maxReturnedBlocks = 1 << 12
)

// returnCaches gives the unused values in this node's caches back to the leader, for all sequences.
func (b *Backend) returnCaches() {
	list := b.drainCaches()
	if len(list) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(b.ctx, returnTimeout)
	defer cancel()
	for len(list) > 0 && ctx.Err() == nil {
		n := min(len(list), maxReturnedBlocks)
		err := b.run(ctx, &operation{
			kind: kindReturn, request: func() *request { return &request{returned: list[:n]} },
			local:  func(context.Context) error { returnValues(b.node, list[:n]); return b.serving() },
			answer: func(*reply) {},
		})
		if err != nil {
			return // There is no leader, or it runs an older release. The remaining values are skipped.
		}
		list = list[n:]
	}
}

// drainCaches empties all node caches and returns their blocks, newest first for each sequence.
func (b *Backend) drainCaches() (list []allocator.Returned) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	for id, s := range b.sequences {
		k := &s.cache
		k.mu.Lock()
		for i := len(k.blocks) - 1; i >= 0; i-- {
			list = append(list, allocator.Returned{ID: id, Epoch: k.epoch, Block: k.blocks[i]})
		}
		k.serial++ // Invalidate any refill in flight.
		k.clear()
		k.mu.Unlock()
	}
	return list
}

// returnValues passes blocks of unused cached values to the leader's allocator, which may allocate them again.
func returnValues(n Node, list []allocator.Returned) {
	for _, r := range list {
		if s := n.Sequence(r.ID); s != nil {
			s.Return(r)
		}
	}
}

// returned takes back the unused cached values of a node that is shutting down (request kindReturn).
func (s *Server) returned(_ context.Context, q *request) ([]byte, error) {
	returnValues(s.node, q.returned)
	return nil, nil
}

func appendReturned(b []byte, list []allocator.Returned) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, r := range list {
		b = binary.AppendUvarint(b, uint64(r.ID.Database))
		b = binary.AppendUvarint(b, uint64(r.ID.Sequence))
		b = binary.AppendUvarint(b, r.Epoch)
		b = binary.AppendVarint(b, r.Block.First)
		b = binary.AppendVarint(b, r.Block.Last)
		b = binary.AppendVarint(b, r.Block.Increment)
	}
	return b
}

func (r *reader) returned() (list []allocator.Returned) {
	for range r.count(maxReturnedBlocks) {
		x := allocator.Returned{ID: engine.SequenceID{Database: engine.OID(r.uint32()), Sequence: engine.OID(r.uint32())}, Epoch: r.uint()}
		x.Block = sequence.Block{First: r.int(), Last: r.int(), Increment: r.int()}
		if x.Block.Increment == 0 || (x.Block.First != x.Block.Last && (x.Block.Last > x.Block.First) != (x.Block.Increment > 0)) {
			r.fail()
		}
		list = append(list, x)
	}
	return list
}
