package counters

const (
	// PrefetchGroup is the number of keys that are prefetched together. Their leaves fit in the CPU's L2 cache.
	PrefetchGroup = 32
	// prefetchLeast is the smallest number of stored keys for which prefetching is useful. Smaller sets stay cached.
	prefetchLeast = 1 << 14
	cacheLine     = 64
	// prefetchWhole is the size, in bytes, up to which loading a part of a leaf is cheaper than searching it.
	prefetchWhole = 12 * cacheLine
)

// Prefetch loads the nodes and leaves of up to PrefetchGroup keys into the CPU cache. It has no other effect. The
// result is meaningless, but without it, or with inlining, the compiler could remove the loads.
//
// In a large set, a lookup spends most of its time on a chain of cache misses. The chains of different keys are
// independent, so Prefetch advances all of them one step at a time, which lets the CPU overlap the misses.
//
//go:noinline
func (s *Set) Prefetch(keys []string) (sum byte) {
	if len(keys) < 2 || s.Len() < prefetchLeast {
		return 0
	}

	var (
		hashes [PrefetchGroup]uint64
		nodes  [PrefetchGroup]*node
		buffer [MaxKey]byte
	)

	t := s.trie(false)
	group := nodes[:min(len(keys), PrefetchGroup)]
	for i := range group {
		group[i], hashes[i] = s.keys.root, t.hash(append(buffer[:0], keys[i]...))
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

	return prefetchLeaves(group, keys)
}

// prefetchLeaves loads the parts of leaves[i] that a search for keys[i] reads. A leaf can be nil.
func prefetchLeaves(leaves []*node, keys []string) (sum byte) {
	var all [PrefetchGroup]leafPart
	parts := all[:len(leaves)]
	for i, n := range leaves {
		if n != nil {
			parts[i] = leafPart{data: n.data, count: n.count, stride: n.stride}
		}
	}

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
