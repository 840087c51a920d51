package tuple

import "encoding/binary"

// keysMark separates the columns of a row from its stored keys. It is the number 0 as a uvarint of two bytes, which
// Encode never writes. Each key after the mark has this form:
//
//	OID of the index (4 bytes, big endian), length of the key (1 byte), key
//
// An empty key means that the row cannot conflict with another row. Only nodes that support log entry version 10
// can read a row that has the mark.
const keysMark = "\x80\x00"

// keyHead is the number of bytes before a key.
const keyHead = 5

// Keys holds the stored keys of a row in encoded form. An encoded row followed by a Keys is again an encoded row.
// The zero value has no keys.
type Keys string

// Split returns the columns and the stored keys of an encoded row.
func Split(text string) (columns string, keys Keys) {
	rest := text
	for {
		_, after, _, err := next(rest)
		if err != nil {
			return text, ""
		}
		if len(after) == len(rest) {
			return text[:len(text)-len(rest)], Keys(rest)
		}
		rest = after
	}
}

// KeysOf returns the stored keys of an encoded row.
func KeysOf(text string) Keys {
	_, keys := Split(text)
	return keys
}

// find returns the position of an index's entry in k. If there is none, start and end are both len(k).
func (k Keys) find(index uint32) (start, end int) {
	for start = len(keysMark); start+keyHead <= len(k); start = end {
		end = start + keyHead + int(k[start+keyHead-1])
		if end > len(k) {
			break
		}
		if binary.BigEndian.Uint32([]byte(k[start:start+4])) == index {
			return start, end
		}
	}

	return len(k), len(k)
}

// Get returns the key for an index, and reports whether one is stored.
func (k Keys) Get(index uint32) (key string, ok bool) {
	start, end := k.find(index)
	if start == end {
		return "", false
	}
	return string(k[start+keyHead : end]), true
}

// With returns a copy of k in which an index has the given key, which must be shorter than 256 bytes.
func (k Keys) With(index uint32, key []byte) Keys {
	if k == "" {
		k = keysMark
	}
	start, end := k.find(index)
	entry := append(binary.BigEndian.AppendUint32(nil, index), byte(len(key)))
	return k[:start] + Keys(append(entry, key...)) + k[end:]
}
