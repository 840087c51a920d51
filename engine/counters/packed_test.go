package counters

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

func randomUUID(rng *rand.Rand) string {
	digits := fmt.Sprintf("%016x%016x", rng.Uint64(), rng.Uint64())
	return digits[:8] + "-" + digits[8:12] + "-" + digits[12:16] + "-" + digits[16:20] + "-" + digits[20:]
}

// TestPackName puts every byte at every position of a name.
func TestPackName(t *testing.T) {
	const prefix = "p:"
	packable := regexp.MustCompile(`^p:[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

	for _, uuid := range []string{"01234567-89ab-cdef-fedc-ba9876543210", strings.ReplaceAll(blankUUID, "0", "f")} {
		for i := range len(prefix + uuid) {
			for c := range 256 {
				name := []byte(prefix + uuid)
				name[i] = byte(c)

				var id [uuidSize]byte
				ok := packName(&id, prefix, name)
				if ok != packable.Match(name) {
					t.Fatalf("packName(%q) = %v", name, ok)
				}
				if !ok {
					continue
				}

				back := []byte(prefix + blankUUID)
				unpackName(back, id[:])
				digits := strings.ReplaceAll(string(name[len(prefix):]), "-", "")
				if !bytes.Equal(back, name) || hex.EncodeToString(id[:]) != digits {
					t.Fatalf("%q was packed as %x, and unpacked as %q", name, id, back)
				}
			}
		}
	}
}

// uuidNames returns names that consist of the prefix and a UUID. About one in oddRate only resembles such a name.
func uuidNames(prefix string, oddRate int) names {
	source := rand.New(rand.NewPCG(7, 7))
	pool := make([]string, 900)
	for i := range pool {
		id := randomUUID(source)
		if i%3 == 1 { // Some names differ only at the end.
			id = pool[i-1][len(prefix):len(prefix)+34] + id[34:]
		}
		pool[i] = prefix + id
	}

	name := func(rng *rand.Rand) string {
		i := rng.IntN(len(pool))
		if rng.IntN(oddRate) > 0 {
			return pool[i]
		}

		s := pool[i%10]
		end := len(s) - 1
		odd := []string{s + "0", s[:end], s[:end] + "g", strings.ToUpper(s), s[:end-12] + "0" + s[end-11:], "~" + s[1:], ""}
		return odd[rng.IntN(len(odd))]
	}

	return func(rng *rand.Rand) (key string, request [2]string) {
		key = name(rng)
		switch id := name(rng); rng.IntN(8) {
		case 0:
			return key, [2]string{key, id}
		case 1: // The UUID at the end of the name begins in the key.
			return key, [2]string{"abcd", id[max(len(id)-32, 0):]}
		case 2, 3:
			return key, [2]string{"acme/2027", id}
		default:
			return key, [2]string{"acme/2026", id}
		}
	}
}

// countLeaves returns the numbers of packed and of other leaves below n.
func countLeaves(n *node) (packed, plain int) {
	switch {
	case n == nil:
		return 0, 0
	case n.prefix != nil:
		return 1, 0
	case n.data != nil:
		return 0, 1
	}

	for _, child := range n.children {
		a, b := countLeaves(child)
		packed += a
		plain += b
	}

	return packed, plain
}

// TestUUIDsAgainstMap is TestAgainstMap for sets in which leaves are packed and unpacked again. The prefixes lead to
// names whose lengths take one byte, two bytes, or either.
func TestUUIDsAgainstMap(t *testing.T) {
	prefixes := []string{"", "order:", strings.Repeat("p", 127-len(blankUUID)), strings.Repeat("p", 254-len(blankUUID))}
	var keyLeaves, requestLeaves [2]int
	for seed := range testskip.Seeds(t, testskip.Count(t, 4, 60)) {
		oddRate := []int{500, 5000, 50}[seed%3]
		for _, s := range growAndShrink(t, seed, uuidNames(prefixes[seed%4], oddRate)) {
			for root, sum := range map[*node]*[2]int{s.keys.root: &keyLeaves, s.newer.root: &requestLeaves} {
				checkStrides(t, root)
				packed, plain := countLeaves(root)
				sum[0] += packed
				sum[1] += plain
			}
		}
	}

	if slices.Contains(keyLeaves[:], 0) || slices.Contains(requestLeaves[:], 0) {
		t.Errorf("the numbers of packed and other leaves were %v for keys and %v for requests", keyLeaves, requestLeaves)
	}
}

// withRequests returns a set in which one key has n requests, whose IDs are derived from random UUIDs.
func withRequests(n int, id func(uuid string) string) *Set {
	rng := rand.New(rand.NewPCG(1, 1))
	s := &Set{}
	for range n {
		_, _ = s.AllocateOnce(rules, "acme/2026", id(randomUUID(rng)))
	}
	return s
}

// TestMemoryPerUUID measures the live heap of requests, after they were stored and after a restart. With their full
// names, they need 65 bytes each.
func TestMemoryPerUUID(t *testing.T) {
	const n = 50_000
	check := func(when string, build func() *Set) *Set {
		before := liveHeap()
		s := build()
		if each := (liveHeap() - before) / n; each > 33 {
			t.Errorf("%s, a request uses %.1f bytes", when, each)
		}
		return s
	}

	s := check("when stored", func() *Set { return withRequests(n, strings.Clone) })
	check("when decoded", func() *Set { return mustDecode(t, encode(s))[0] })
	runtime.KeepAlive(s)
}

// TestLeafIsPackedAgain checks that an odd name affects only its own leaf, and that a merged leaf is packed.
func TestLeafIsPackedAgain(t *testing.T) {
	s := withRequests(leafMax+1, strings.Clone)
	check := func(when string, wantPacked, wantPlain int) {
		t.Helper()
		if packed, plain := countLeaves(s.newer.root); packed != wantPacked || plain != wantPlain {
			t.Errorf("%s, %d leaves are packed and %d are not, want %d and %d", when, packed, plain, wantPacked, wantPlain)
		}
	}

	check("after a split", fanout, 0)
	_, _ = s.AllocateOnce(rules, "acme/2026", "odd")
	check("with an odd name", fanout-1, 1)

	s.DeleteRequest("acme/2026", "odd")
	s.DeleteRequest("acme/2026", randomUUID(rand.New(rand.NewPCG(1, 1))))
	check("after a merge", 1, 0)
}

// TestOtherNamesCostNoAllocations checks that a failed attempt to pack a leaf leaves no garbage.
func TestOtherNamesCostNoAllocations(t *testing.T) {
	for kind, id := range map[string]func(string) string{
		"uppercase":  strings.ToUpper,
		"own prefix": func(uuid string) string { return uuid[30:] + uuid },
		"no hyphens": strings.NewReplacer("-", "0").Replace,
		"last is odd": func(uuid string) string {
			return strings.Replace("^"+uuid, "^f", "^g", 1)
		},
	} {
		leaf := withRequests(leafMax, id).newer.root
		if allocations := testing.AllocsPerRun(3, func() { leaf.pack(nil) }); allocations > 0 || leaf.prefix != nil {
			t.Errorf("%s: %v allocations; packed: %v", kind, allocations, leaf.prefix != nil)
		}
	}
}

// TestArrayOfRequestsInLargeSet is like TestArrayInLargeSet, for both generations of packed requests.
func TestArrayOfRequestsInLargeSet(t *testing.T) {
	s := withRequests(prefetchLeast, strings.Clone)
	s.Tick(1)

	rng := rand.New(rand.NewPCG(1, 1)) // The first IDs are stored already.
	var ids []string
	var want []int64
	for i := range 2*prefetchLeast + PrefetchGroup + 3 {
		ids = append(ids, randomUUID(rng))
		want = append(want, int64(i+1))
	}

	got, err := s.Allocate(rules, slices.Repeat([]string{"acme/2026"}, len(ids)), ids)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the values are not 1 to %d: %v", len(want), err)
	}
}
