package node

import (
	"context"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/peer"
	"seqd/raftfsm/skip"
)

// Skip implements peer.Admin. It advances every sequence and every existing key by the same number of values.
func (a admin) Skip(ctx context.Context, r peer.SkipRequest) (reply peer.SkipReply, err error) {
	n := a.n
	term, err := n.awaitServing(ctx)
	if err != nil {
		return reply, err
	}
	if err := n.require(2, term); err != nil {
		return reply, err
	}
	reply.Steps = skip.ByReservation(n.fsm.LargestReservation())
	if r.Steps != nil {
		reply.Steps = *r.Steps
	} else if err := n.checkDefaultSkip(reply.Steps); err != nil {
		return reply, err
	}
	if _, err = n.Propose(ctx, &engine.SkipAll{Steps: reply.Steps}); err != nil {
		return reply, err
	}
	_, store, _ := n.fsm.State()
	reply.Sequences, reply.AtLimits, reply.AtLimit = AtLimit(store)
	reply.Keys, reply.KeysAtLimit = store.KeyUsage().Keys, store.CountExhaustedKeys()
	n.config.Logger.Info("advanced all sequences (seqd cluster skip)",
		"values", reply.Steps, "sequences", reply.Sequences, "exhausted", reply.AtLimits, "keys", reply.Keys)
	return reply, nil
}

// checkDefaultSkip returns an error if skipping the default number of values would exhaust a sequence or a key. That
// sequence cannot be advanced by a smaller amount than the others, because the engine.SkipAll command has a single
// amount for all sequences.
func (n *Node) checkDefaultSkip(steps uint64) error {
	h, store, _ := n.fsm.State()
	_, before, _ := AtLimit(store)
	keysBefore := store.CountExhaustedKeys()
	store.Apply(h.Index+1, &engine.SkipAll{Steps: steps})
	if _, after, _ := AtLimit(store); after > before {
		return sqlstate.Errorf(sqlstate.SequenceGeneratorLimitExceeded,
			"no sequence was advanced: skipping %d values (the default) would exhaust %d of the sequences; pass a smaller number (seqd cluster skip N), or use setval",
			steps, after-before)
	}
	if after := store.CountExhaustedKeys(); after > keysBefore {
		return sqlstate.Errorf(sqlstate.SequenceGeneratorLimitExceeded,
			"no sequence was advanced: skipping %d values (the default) would exhaust %d of the counters per key; pass a smaller number (seqd cluster skip N)",
			steps, after-keysBefore)
	}
	return nil
}

// namesMax is the maximum number of sequence names that AtLimit returns.
const namesMax = 20

// AtLimit returns the total number of sequences, the number of exhausted sequences, and the names of up to namesMax
// exhausted sequences.
func AtLimit(s *engine.Store) (sequences, atLimit int, names []string) {
	for id, pos := range s.Positions {
		db, ok := s.Catalog().DatabaseByOID(id.Database)
		if !ok {
			continue
		}
		seq, ok := db.SequenceByOID(id.Sequence)
		if !ok {
			continue
		}
		sequences++
		if p := seq.Params; p.Cycle || !pos.State.IsCalled || p.StepsLeft(pos.State.LastValue) > 0 {
			continue
		}
		if atLimit++; atLimit <= namesMax {
			names = append(names, skip.Name(db, seq.Schema, seq.Name))
		}
	}
	return sequences, atLimit, names
}
