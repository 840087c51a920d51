package forward

import (
	"encoding/binary"

	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
)

// The reply to a kindNext request has one result for each requested nextval call, in the same order. The reply is
// run-length encoded, so a thousand consecutive values take a single run. Each run starts with one of these tags,
// followed by the number of results that the run covers.
const (
	// Success; followed by the number of values in each result, the first value, the increment and the epoch.
	runValues   byte = 0
	runBlocked  byte = 1 // The sequence is locked; each session must retry separately, with a kindNextAlone request.
	runRejected byte = 2 // Failure; followed by the error.
	runAgain    byte = 3 // Retry on the next leader.
)

func appendFetches(b []byte, list []allocator.Fetch) []byte {
	for len(list) > 0 {
		n := 1
		switch f := &list[0]; {
		case f.Err == nil:
			size := f.Block.Count()
			for n < len(list) && continues(&list[n-1], &list[n], size) {
				n++
			}

			b = binary.AppendUvarint(append(b, runValues), uint64(n))
			b = binary.AppendUvarint(b, size)
			b = binary.AppendVarint(b, f.Block.First)
			b = binary.AppendVarint(b, f.Block.Increment)
			b = binary.AppendUvarint(b, f.Epoch)

		default:
			for n < len(list) && list[n].Err == f.Err {
				n++
			}

			switch kindOf(f.Err) {
			case failedBlocked:
				b = binary.AppendUvarint(append(b, runBlocked), uint64(n))
			case failedSafe, failedLost:
				b = binary.AppendUvarint(append(b, runAgain), uint64(n))
			default:
				b = binary.AppendUvarint(append(b, runRejected), uint64(n))
				b = appendError(b, sqlstate.From(f.Err))
			}
		}

		list = list[n:]
	}

	return b
}

// continues reports whether nextval result b can be run-length encoded together with result a. That requires b to
// contain exactly "size" values, which directly follow the values of a. No command such as setval may have come
// between the two (same epoch).
func continues(a, b *allocator.Fetch, size uint64) bool {
	return b.Err == nil && b.Epoch == a.Epoch && sequence.Follows(a.Block, b.Block) && b.Block.Count() == size
}

// fetches decodes the reply to a kindNext request. The slice out must have exactly one element for each requested
// nextval call.
func (r *reader) fetches(out []allocator.Fetch) error {
	for len(out) > 0 && !r.failed {
		kind := r.byte()
		n := r.uint()
		if n == 0 || n > uint64(len(out)) {
			return errMalformed
		}

		run := out[:n]
		out = out[n:]
		var err error
		switch kind {
		case runValues:
			if !r.values(run) {
				return errMalformed
			}
			continue
		case runBlocked:
			err = allocator.ErrBlocked
		case runRejected:
			err = r.error()
		case runAgain:
			err = allocator.ErrNotServing
		default:
			return errMalformed
		}

		for i := range run {
			run[i] = allocator.Fetch{Err: err}
		}
	}

	if len(out) > 0 {
		return errMalformed
	}

	return r.end()
}

// values decodes a run of consecutive values (tag runValues), and divides the values evenly among the elements of
// the slice. It returns false if the encoding is malformed.
func (r *reader) values(run []allocator.Fetch) bool {
	size := r.uint()
	first := r.int()
	increment := r.int()
	epoch := r.uint()
	if r.failed || size == 0 || increment == 0 {
		return false
	}

	n := uint64(len(run))
	if size > (1<<63)/n {
		return false
	}

	// The multiplication may overflow. The block then has the wrong number of values, and the check below rejects
	// it.
	all := sequence.Block{First: first, Increment: increment, Last: int64(uint64(first) + (n*size-1)*uint64(increment))}
	if ((all.Last > all.First) != (increment > 0) && n*size > 1) || all.Count() != n*size {
		return false
	}

	for i := range run {
		last := int64(uint64(first) + (size-1)*uint64(increment))
		run[i] = allocator.Fetch{Block: sequence.Block{First: first, Last: last, Increment: increment}, Epoch: epoch}
		first = int64(uint64(last) + uint64(increment))
	}

	return true
}
