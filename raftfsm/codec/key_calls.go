package codec

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"seqd/engine"
)

// keyCalls describes the calls of an engine.Allocate command. Pipelines put thousands of short calls into one command,
// so the number of heap allocations must not depend on the number of calls.
func keyCalls(c *coder, n protowire.Number, calls *[]engine.KeyCall) {
	var pool textPool
	if c.number == n {
		count, size := c.measure()
		count = min(count, engine.MaxAllocate) // The calls have not been validated yet.
		*calls = slices.Grow(*calls, count)
		pool.reserve(count, size)
	} else if !c.decoding {
		c.buf = slices.Grow(c.buf, estimateKeyCalls(*calls))
	}

	list(c, n, calls, func(o *engine.KeyCall) { c.keyCall(o, &pool) })
}

// estimateKeyCalls returns the approximate size of the calls and the rest of their log entry, in bytes. It must not be
// much too high, because the Raft log's cache does not account for unused capacity.
func estimateKeyCalls(calls []engine.KeyCall) int {
	const (
		perEntry = 48
		perCall  = 6 // Its tag and length, the tags of its OIDs, and the flag Chained.
		perText  = 2
	)

	size := perEntry
	for i := range calls {
		call := &calls[i]
		size += perCall + protowire.SizeVarint(uint64(call.ID.Database)) +
			protowire.SizeVarint(uint64(call.ID.Sequence))
		if call.Idempotent {
			size += 2*perText + len(call.Request) // The flag is as large as an empty text.
		}
		for _, key := range call.Keys {
			size += perText + len(key)
		}
		for _, request := range call.Requests {
			size += perText + len(request)
		}
	}

	return size
}

func (c *coder) keyCall(o *engine.KeyCall, pool *textPool) {
	unsigned(c, 1, &o.ID.Database)
	unsigned(c, 2, &o.ID.Sequence)
	pool.texts(c, 3, &o.Keys)
	pool.text(c, 4, &o.Request)
	boolean(c, 5, &o.Idempotent)
	boolean(c, 6, &o.Chained)
	boolean(c, 7, &o.Exempt)
	pool.texts(c, 8, &o.Requests) // since format 10

	if c.decoded() {
		if err := o.Check(); err != nil {
			c.fail(err)
		}
	}
}
