package counters

const (
	// PrefetchGroup is the number of keys that are prefetched together. Their leaves fit in the CPU's L2 cache.
	PrefetchGroup = 32
	// prefetchLeast is the smallest number of entries for which prefetching is useful. Smaller tries stay cached.
	prefetchLeast = 1 << 14
	cacheLine     = 64
	// prefetchWhole is the size, in bytes, up to which loading a part of a leaf is cheaper than searching it.
	prefetchWhole = 12 * cacheLine
)

// Prefetch loads the nodes and leaves of up to PrefetchGroup keys into the CPU cache. Unless requests is empty, it has
// the request ID for each key. Those are loaded too if they are packed, because larger leaves would cost more time than
// they save. Prefetch has no other effect. The result is meaningless, but without it, or with inlining, the compiler
// could remove the loads.
//
// In a large set, a lookup spends most of its time on a chain of cache misses. The chains of different keys are
// independent, so Prefetch advances all of them one step at a time, which lets the CPU overlap the misses.
//
//go:noinline
func (s *Set) Prefetch(keys, requests []string) byte {
	if len(keys) < 2 {
		return 0
	}

	keys = keys[:min(len(keys), PrefetchGroup)]
	sum := s.prefetchIn(&s.keys, keys, nil)
	if len(requests) > 0 && endsInUUID(requests[0]) { // The first request ID stands for the group.
		sum += s.prefetchIn(&s.newer, keys, requests) + s.prefetchIn(&s.older, keys, requests)
	}

	return sum
}

// prefetchIn is Prefetch for one table, which holds requests unless requests is nil.
func (s *Set) prefetchIn(b *table, keys, requests []string) byte {
	if b.count < prefetchLeast {
		return 0
	}

	var (
		hashes [PrefetchGroup]uint64
		nodes  [PrefetchGroup]*node
		parts  [PrefetchGroup]leafPart
		buffer [maxName]byte
	)

	t := s.trie(requests != nil)
	group := nodes[:len(keys)]
	for i, key := range keys {
		name := append(buffer[:0], key...)
		if t.requests {
			name = requestName(buffer[:0], key, requests[i])
		}

		group[i] = b.root
		hashes[i] = t.hash(name)
	}

	for depth, moved := 0, true; moved; depth++ {
		moved = false
		for i, n := range group {
			if n != nil && n.data == nil {
				group[i] = n.children[slot(hashes[i], depth)]
				moved = true
			}
		}
	}

	for i, n := range group {
		switch {
		case n == nil:
		case n.prefix != nil: // A packed leaf is small enough to be loaded whole.
			parts[i] = leafPart{data: n.data, count: n.count}
		case !t.requests:
			parts[i] = leafPart{data: n.data, count: n.count, stride: n.stride}
		}
	}

	return prefetchLeaves(parts[:len(keys)], keys)
}

// prefetchLeaves loads the entries of parts[i] that a search for keys[i] reads, or all if the part has no stride.
func prefetchLeaves(parts []leafPart, keys []string) (sum byte) {
	// Loads overlap only in a loop whose branches do not depend on them, so each step needs two loops.
	for halved := true; halved; {
		for i := range parts {
			if p := &parts[i]; p.worthHalving() {
				sum += p.data[p.middle()] + p.data[p.middle()+p.stride-1]
			}
		}

		halved = false
		for i := range parts {
			if p := &parts[i]; p.worthHalving() {
				p.halve(keys[i])
				halved = true
			}
		}
	}

	for _, p := range parts {
		for i := 0; i < len(p.data); i += cacheLine {
			sum += p.data[i]
		}
	}

	return sum
}

// leafPart holds the entries of a leaf that a search has not ruled out. The fields are like those of node.
type leafPart struct {
	data          []byte
	count, stride int
}

func (p *leafPart) worthHalving() bool { return p.stride > 0 && len(p.data) > prefetchWhole }

// middle returns the offset of the entry that searchRun compares next.
func (p *leafPart) middle() int { return p.count / 2 * p.stride }

// halve takes one step of searchRun.
func (p *leafPart) halve(key string) {
	other, end := entryAt(p.data, p.middle())
	if string(other) < key {
		p.data = p.data[end:]
		p.count -= p.count/2 + 1
	} else {
		p.data = p.data[:p.middle()]
		p.count /= 2
	}
}
