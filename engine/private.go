package engine

import "seqd/engine/sequence"

// Numbers returns a number that it has never returned before. It is the source of private numbers: a committed version
// or epoch is a Raft log index, and an uncommitted or temporary one is a private number.
//
// Invariant: a private number is used only once, and never enters the Raft log. An equal number therefore proves that
// an object or a position is unchanged, whatever has been rolled back in between.
type Numbers func() uint64

// NewNumbers returns a Numbers that is not safe for concurrent use.
func NewNumbers() Numbers {
	var last uint64
	return func() uint64 {
		last++
		return last
	}
}

// privateBit distinguishes a private number from a log index.
const privateBit = 1 << 63

func (n Numbers) next() uint64 { return privateBit | n() }

// IsPrivate reports whether a version or an epoch is a private number.
func IsPrivate(number uint64) bool { return number&privateBit != 0 }

// PrivatePosition is the position of a sequence that only one session can currently use. There are two cases:
//
//   - The sequence is temporary.
//   - The session's open transaction created or altered the sequence. Rolling back that transaction also undoes
//     nextval and setval.
type PrivatePosition struct {
	State sequence.State
	// Epoch is a private number. It changes whenever the position or its definition changes other than by an
	// allocation, which invalidates the values that were cached before.
	Epoch uint64
	// These four fields are copied to the PutSequence at commit.
	move      Move
	from      sequence.State
	seen      uint64
	allocated sequence.Block
	// taken holds the values that the transaction has allocated. It is filled only if the allocation audit is
	// enabled for the sequence (see AllocationRecord).
	taken []sequence.Block
	// Before is the committed position at the time when the transaction first altered the sequence.
	Before sequence.State
	// shared marks a placeholder from SetOptions or SkipAtCommit. It provides a new epoch; Tx.Private ignores it.
	shared  bool
	numbers Numbers
}

// maxTaken is the maximum number of blocks that a PrivatePosition records.
const maxTaken = 1000

// Took records, for the allocation audit, that the transaction allocated the values in b.
func (p *PrivatePosition) Took(b sequence.Block) {
	last := len(p.taken) - 1
	switch {
	case last >= 0 && sequence.Follows(p.taken[last], b):
		p.taken[last].Last = b.Last
	case last+1 < maxTaken:
		p.taken = append(p.taken, b)
	}
}

// Taken returns the ranges of values that the transaction allocated, as recorded by the method Took.
func (p *PrivatePosition) Taken() []sequence.Block { return p.taken }

// Advance records that the transaction has allocated values, and the position after them.
func (p *PrivatePosition) Advance(values sequence.Block, to sequence.State) {
	p.State = to
	p.allocated = sequence.Cover(p.allocated, values)
	if p.move == MoveNone {
		p.move = MoveOn
	}
}

// Skip is like Advance for values that the transaction has discarded.
func (p *PrivatePosition) Skip(to sequence.State) {
	p.Advance(sequence.Block{}, to)
	p.NewEpoch()
}

// NewEpoch invalidates the cached values, and leaves the position where it is.
func (p *PrivatePosition) NewEpoch() { p.Epoch = p.numbers.next() }

// Set sets the position that the client has asked for, as with setval.
func (p *PrivatePosition) Set(to sequence.State) {
	p.Forward(to)
	p.seen = 0
}

// Forward is like Set for a position that must not precede any value in use, as with seqd.advance.
func (p *PrivatePosition) Forward(to sequence.State) {
	p.State = to
	p.move = MoveTo
	p.from = to
	p.NewEpoch()
}
