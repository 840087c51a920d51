package counters

const (
	// PrefetchGroup is the number of keys that are prefetched together. Their leaves fit in the CPU's L2 cache.
	PrefetchGroup = 32
	// prefetchLeast is the smallest number of stored keys for which prefetching is useful. Smaller sets stay cached.
	prefetchLeast = 1 << 14
	cacheLine     = 64
)

// Prefetch loads the nodes and leaves of up to PrefetchGroup keys into the CPU cache. It has no other effect. The result
// is meaningless, but without it, or with inlining, the compiler could remove the loads.
//
// In a large set, a lookup spends most of its time on a chain of cache misses. The chains of different keys are
// independent, so Prefetch advances all of them one level at a time, which lets the CPU overlap the misses.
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

	t, group := s.trie(false), nodes[:min(len(keys), PrefetchGroup)]
	for i := range group {
		group[i], hashes[i] = s.keys.root, t.hash(append(buffer[:0], keys[i]...))
	}

	for depth, moved := 0, true; moved; depth++ {
		moved = false
		for i, n := range group {
			if n != nil && n.data == nil {
				group[i], moved = n.children[slot(hashes[i], depth)], true
			}
		}
	}

	for _, n := range group {
		if n != nil {
			for data, i := n.data, 0; i < len(data); i += cacheLine {
				sum += data[i]
			}
		}
	}

	return sum
}
