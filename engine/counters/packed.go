package counters

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"
)

// Many keys and request IDs end in a UUID. If all names in a leaf consist of one prefix and a lowercase UUID, the leaf
// can be packed: it holds the prefix once, and each entry has the 16 bytes of its UUID in place of the name and its
// length. Those bytes sort like the names.
//
// Invariant: packing exists only in memory. It affects neither the shape of a trie, nor its encoding, nor its Usage, so
// nodes need not agree on which leaves are packed.

const (
	blankUUID    = "00000000-0000-0000-0000-000000000000"
	uuidSize     = 16
	packedStride = uuidSize + valueSize
)

// eachByte repeats a byte eight times when multiplied by it.
const eachByte = 0x0101010101010101

// toDigits returns the eight lowercase hexadecimal digits of x, in big-endian order. It converts them all at once,
// because every snapshot unpacks every name.
func toDigits(x uint32) uint64 {
	v := uint64(x)
	v = (v<<16 | v) & 0x0000ffff0000ffff
	v = (v<<8 | v) & 0x00ff00ff00ff00ff
	v = (v<<4 | v) & 0x0f0f0f0f0f0f0f0f

	letters := (v + 6*eachByte) >> 4 & eachByte
	return v + '0'*eachByte + letters*('a'-'0'-10)
}

// fromDigits is the inverse of toDigits. It reports false for anything that toDigits does not return.
func fromDigits(digits uint64) (uint32, bool) {
	letters := digits >> 6 & eachByte
	v := (digits&(0x0f*eachByte) + 9*letters) & (0x0f * eachByte)
	v = (v>>4 | v) & 0x00ff00ff00ff00ff
	v = (v>>8 | v) & 0x0000ffff0000ffff

	x := uint32(v>>16 | v)
	return x, toDigits(x) == digits
}

// digitsAt holds the positions of the digits in the text of a UUID. Each pair of groups of four digits is a uint32.
var digitsAt = [uuidSize / 4][2]int{{0, 4}, {9, 14}, {19, 24}, {28, 32}}

// packName stores the UUID of a name in id. It reports whether the name consists of the prefix and a lowercase UUID.
func packName(id *[uuidSize]byte, prefix string, name []byte) bool {
	hasPrefix := len(name) == len(prefix)+len(blankUUID) && string(name[:len(prefix)]) == prefix
	return hasPrefix && parseUUID(id, name[len(prefix):])
}

// endsInUUID reports whether a request ID could be part of a packed leaf.
func endsInUUID(s string) bool {
	start := len(s) - len(blankUUID)
	if start < 0 {
		return false
	}

	var id [uuidSize]byte
	return parseUUID(&id, []byte(s[start:]))
}

// parseUUID stores a UUID in id, and reports whether its text is in lowercase and well formed. The length of the text
// must be right.
func parseUUID(id *[uuidSize]byte, text []byte) bool {
	for i, at := range &digitsAt {
		high := binary.BigEndian.Uint32(text[at[0]:])
		low := binary.BigEndian.Uint32(text[at[1]:])
		x, ok := fromDigits(uint64(high)<<32 | uint64(low))
		if !ok {
			return false
		}

		binary.BigEndian.PutUint32(id[4*i:], x)
	}

	return text[8] == '-' && text[13] == '-' && text[18] == '-' && text[23] == '-'
}

// unpackName overwrites the digits of the UUID at the end of a name.
func unpackName(name, id []byte) {
	text := name[len(name)-len(blankUUID):]
	for i, at := range &digitsAt {
		digits := toDigits(binary.BigEndian.Uint32(id[4*i:]))
		binary.BigEndian.PutUint32(text[at[0]:], uint32(digits>>32))
		binary.BigEndian.PutUint32(text[at[1]:], uint32(digits))
	}
}

func appendPacked(b []byte, id *[uuidSize]byte, v int64) []byte {
	return binary.LittleEndian.AppendUint64(append(b, id[:]...), uint64(v))
}

// entryAt is like the function entryAt, but also accepts a packed leaf, for which it returns the UUID as the name.
func (n *node) entryAt(i int) (stored []byte, end int) {
	if n.prefix != nil {
		return n.data[i : i+uuidSize], i + packedStride
	}
	return entryAt(n.data, i)
}

// searchPacked returns the place of a UUID in a packed leaf.
func (n *node) searchPacked(id *[uuidSize]byte) place {
	i, found := sort.Find(n.count, func(i int) int { return bytes.Compare(id[:], n.data[i*packedStride:][:uuidSize]) })
	return place{start: i * packedStride, found: found}
}

// entries yields the full name of each entry in a leaf, and the offset at which the entry ends. A name is valid only
// until the next one. An inner node has no entries.
func (n *node) entries(yield func(name []byte, end int) bool) {
	var full []byte
	if n.prefix != nil {
		full = []byte(*n.prefix + blankUUID)
	}

	for i := 0; i < len(n.data); {
		name, end := n.entryAt(i)
		if full != nil {
			unpackName(full, name)
			name = full
		}
		if !yield(name, end) {
			return
		}

		i = end
	}
}

// appendUnpacked appends the entries of a leaf to b, with their full names.
func (n *node) appendUnpacked(b []byte) []byte {
	if n.prefix == nil {
		return append(b, n.data...)
	}

	for name, end := range n.entries {
		b = appendEntry(b, name, valueAt(n.data, end))
	}

	return b
}

// unpack makes a packed leaf hold its full names.
func (n *node) unpack() {
	size := n.count * (2 + len(*n.prefix) + len(blankUUID) + valueSize)
	n.data = n.appendUnpacked(resized(nil, size))
	n.stride = len(n.data) / n.count
	n.prefix = nil
}

// pack packs a leaf if its names allow it, and reports whether it has done so. It allocates no memory otherwise, and
// never modifies the previous n.data. The leaf shares the given prefix, which can be nil, if that is the right one.
func (n *node) pack(prefix *string) bool {
	if n.prefix != nil || n.stride == 0 || n.count < 2 || n.count > leafMax {
		return false
	}

	// The names are sorted, so all of them have the prefix that the first and the last one share.
	first, _ := entryAt(n.data, 0)
	last, _ := entryAt(n.data, len(n.data)-n.stride)
	length := len(first) - len(blankUUID)
	if length < 0 || !bytes.Equal(first[:length], last[:length]) {
		return false
	}

	var buffer [leafMax * packedStride]byte
	var id [uuidSize]byte
	packed := buffer[:0]
	for name, end := range n.entries {
		if !parseUUID(&id, name[length:]) {
			return false
		}
		packed = appendPacked(packed, &id, valueAt(n.data, end))
	}

	if prefix == nil || *prefix != string(first[:length]) {
		prefix = new(string(first[:length]))
	}

	n.data = slices.Clone(packed)
	n.stride = packedStride
	n.prefix = prefix
	return true
}
