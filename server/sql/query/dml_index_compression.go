package query

import (
	"encoding/binary"
	"math/bits"
)

// PostgreSQL compresses a large string in an index with pglz or, on request, with lz4. seqd does not store that
// request, so it computes lower bounds for both methods. Each replaces only four or more bytes that have occurred
// before.

const (
	minCompressed  = 510 // An index compresses a value only if it is larger than this, including its header.
	compressedHead = 4   // The header of a compressed value is longer by this many bytes.
	minMatch       = 4
	maxExamined    = 16 << 10 // The rest of a string is assumed to cost nothing.
)

// leastWithPglz returns a lower bound for the size of a string after an index has compressed it with the
// default method.
func leastWithPglz(text string) int {
	if longValueHead+len(text) <= minCompressed {
		return len(text)
	}
	return pglzSize(len(text), matchEnds(text))
}

// leastCompressed returns a lower bound for the size of a string with either method. It applies to short strings too,
// because an index keeps the compression that a value has in a table.
func leastCompressed(text string) int {
	ends := matchEnds(text)

	// In lz4, a match costs three bytes, and one more for every 255 bytes of its length.
	lz4 := max(leastBits(ends, 8, 24, 8)/8, len(text)/255)
	return min(pglzSize(len(text), ends), compressedHead+lz4)
}

// pglzSize returns a lower bound for the size of a string with the given length and matchEnds. The string is stored
// unchanged unless it shrinks by a quarter.
func pglzSize(length int, ends []int32) int {
	// A match costs two bytes and a bit, or 25 bits for up to 273 bytes. At the very end, it can have only three bytes.
	if least := max(leastBits(ends, 9, 17, 0)/8-2, length/88); least < length*3/4 {
		return compressedHead + least
	}
	return length
}

// matchEnds returns, for each examined position of a string, an upper bound for the end of the longest substring that
// begins there and has occurred before. A collision of hashes only raises a bound.
func matchEnds(text string) []int32 {
	const window = 8
	n := min(len(text), maxExamined)
	padded := append([]byte(text[:min(len(text), n+window)]), make([]byte, window)...)
	hashBits := bits.Len(uint(n)) + 7
	seen := make([]uint64, 1<<hashBits/64)

	ends := make([]int32, n)
	for i := range ends {
		next := binary.LittleEndian.Uint64(padded[i:])
		matched := minMatch - 1
		for length := minMatch; length <= window; length++ {
			hash := (next<<(64-8*length)>>(64-8*length) + uint64(length)<<59) * 0x9e3779b97f4a7c15 >> (64 - hashBits)
			if matched == length-1 && seen[hash/64]>>(hash%64)&1 == 1 {
				matched++
			}
			seen[hash/64] |= 1 << (hash % 64)
		}
		ends[i] = int32(i + matched)
	}

	// A match that fills the window can extend as far as the match at the next position.
	for i := n - 2; i >= 0; i-- {
		if ends[i] == int32(i+window) {
			ends[i] = max(ends[i], ends[i+1])
		}
	}

	return ends
}

// leastBits returns the size of the shortest encoding of a string with the given matchEnds. The other arguments are the
// bits for a literal byte, for a match, and for the length of a long run of literals.
func leastBits(ends []int32, literal, match, longRun int32) int {
	const long, never = 15, 1 << 30

	// These hold the cost from each position to the end: if a match begins there, if anything does, and if the length
	// of the current run has been paid for.
	n := len(ends)
	atMatch, best, inRun := make([]int32, n+long), make([]int32, n+long), make([]int32, n+long)
	for i := n - 1; i >= 0; i-- {
		// A match needs to end early only to leave enough bytes for the next one.
		atMatch[i] = never
		for end := max(i+minMatch, int(ends[i])-minMatch+1); end <= int(ends[i]); end++ {
			atMatch[i] = min(atMatch[i], match+best[end])
		}

		inRun[i] = min(atMatch[i], literal+inRun[i+1])
		best[i] = longRun + inRun[i]
		for run := range min(long, n-i+1) {
			best[i] = min(best[i], int32(run)*literal+atMatch[i+run])
		}
	}

	return int(best[0])
}
