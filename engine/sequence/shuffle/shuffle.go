// Package shuffle implements the secret permutation of shuffled sequences (values=shuffled). Such a sequence counts
// positions exactly as a plain sequence does. The session converts each position to a value just before the client
// receives it.
//
// The permutation is a ten-round Feistel network over AES-128, with cycle walking. It is obfuscation, and has not
// had a cryptographic review.
//
// Invariants:
//   - A Permutation is a bijection of the range from MINVALUE to MAXVALUE, so distinct positions have distinct values.
//   - The result depends only on the secret and the two bounds. It is a persistent format and must never change,
//     because a different permutation would return values that are already in use.
package shuffle

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"math/bits"
	"runtime"
	"sync"
	"weak"
)

// MinSize is the smallest number of values that a shuffled sequence can have. Feistel networks are weak on small
// domains.
const MinSize = 1_000_000

const rounds = 10

// Key identifies a permutation.
type Key struct {
	Secret   [16]byte
	Min, Max int64
}

// Permutation maps the positions of a sequence to its values. It is immutable and safe for concurrent use.
type Permutation struct {
	cipher  cipher.Block
	min     int64
	last    uint64    // MAXVALUE − MINVALUE
	lowBits int       // width of the low half
	mask    [2]uint64 // masks of the high half and the low half
}

// inUse maps each Key to a weak pointer to its Permutation, so that sessions share one copy of the AES round keys.
var inUse sync.Map

// For returns the permutation for a key. Min must be less than Max.
func For(k Key) *Permutation {
	if found, ok := inUse.Load(k); ok {
		if p := found.(weak.Pointer[Permutation]).Value(); p != nil {
			return p
		}
	}

	seed := binary.BigEndian.AppendUint64(k.Secret[:], uint64(k.Min))
	seed = binary.BigEndian.AppendUint64(seed, uint64(k.Max))
	digest := sha256.Sum256(seed)

	p := &Permutation{min: k.Min, last: uint64(k.Max) - uint64(k.Min)}
	p.cipher, _ = aes.NewCipher(digest[:16]) // The only possible error is an invalid key length.

	width := bits.Len64(p.last)
	highBits := width / 2
	p.lowBits = width - highBits
	p.mask = [2]uint64{1<<highBits - 1, 1<<p.lowBits - 1}

	ref := weak.Make(p)
	inUse.Store(k, ref)
	runtime.AddCleanup(p, func(k Key) { inUse.CompareAndDelete(k, ref) }, k)

	return p
}

// Position returns the position that has the given value. The value must be within the permutation's range.
func (p *Permutation) Position(value int64) int64 {
	block := make([]byte, aes.BlockSize)
	x := uint64(value) - uint64(p.min)
	for {
		half := p.split(x)
		for r := rounds - 1; r >= 0; r-- {
			binary.BigEndian.PutUint64(block, uint64(r))
			binary.BigEndian.PutUint64(block[8:], half[1-(r&1)])
			p.cipher.Encrypt(block, block)
			half[r&1] ^= binary.BigEndian.Uint64(block) & p.mask[r&1]
		}

		x = p.join(half)
		if x <= p.last {
			return int64(x + uint64(p.min))
		}
	}
}

func (p *Permutation) split(x uint64) [2]uint64   { return [2]uint64{x >> p.lowBits, x & p.mask[1]} }
func (p *Permutation) join(half [2]uint64) uint64 { return (half[0] << p.lowBits) | half[1] }

// lanes is the number of values that a Cursor computes at once. The rounds of one value depend on each other, so the
// CPU can overlap the AES instructions only if they belong to different values.
const lanes = 16

// Cursor converts positions to values, and remembers the values of the positions that follow. The zero value is
// ready to use. A Cursor is not safe for concurrent use.
type Cursor struct {
	of     *Permutation
	first  int64  // position of values[0]
	count  uint64 // number of valid elements in values
	values [lanes]int64
	blocks [lanes][aes.BlockSize]byte
}

// Value returns the value of a position. The last argument is the number of consecutive positions, including this
// one, whose values the caller is about to request. All of them must be within the permutation's range.
func (c *Cursor) Value(p *Permutation, position int64, upcoming uint64) int64 {
	if i := uint64(position) - uint64(c.first); c.of == p && i < c.count {
		return c.values[i]
	}

	c.of = p
	c.first = position
	c.count = min(max(upcoming, 1), lanes)

	var halves [lanes][2]uint64
	var slots [lanes]uint8 // for each element of halves, its index in c.values
	for i := range c.count {
		halves[i] = p.split(uint64(position) - uint64(p.min) + i)
		slots[i] = uint8(i)
	}

	walking := halves[:c.count]
	for len(walking) > 0 {
		c.encrypt(walking)

		left := 0
		for i, half := range walking {
			if x := p.join(half); x <= p.last {
				c.values[slots[i]] = int64(x + uint64(p.min))
			} else { // Cycle walking: a result outside the range passes through the network again.
				walking[left] = half
				slots[left] = slots[i]
				left++
			}
		}
		walking = walking[:left]
	}

	return c.values[0]
}

// encrypt passes numbers through the Feistel network, in place.
func (c *Cursor) encrypt(halves [][2]uint64) {
	p := c.of
	blocks := c.blocks[:len(halves)]
	for r := range rounds {
		for i := range blocks {
			binary.BigEndian.PutUint64(blocks[i][:], uint64(r))
			binary.BigEndian.PutUint64(blocks[i][8:], halves[i][1-(r&1)])
		}

		for i := range blocks {
			p.cipher.Encrypt(blocks[i][:], blocks[i][:])
		}

		for i := range blocks {
			halves[i][r&1] ^= binary.BigEndian.Uint64(blocks[i][:]) & p.mask[r&1]
		}
	}
}
