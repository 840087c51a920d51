package codec

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
)

// A long entry delays everything behind it until it has reached the other nodes. Names and
// definitions in it are much alike, so compressing it leaves a tenth, to send and to store.

// packedFormat is the cluster's format from which on entries may be packed.
const packedFormat = 3

const (
	// packFrom is the length from which compressing is worth the time.
	packFrom = 16 << 10
	// unpackedMost is the length up to which all releases decompress an entry. Longer entries stay as they are.
	unpackedMost = 1 << 30
)

// Pack compresses an entry if it is long and if the cluster's format allows that. Otherwise it
// returns the entry as it is.
func Pack(entry []byte, format uint64) []byte {
	if format < packedFormat || len(entry) < packFrom || len(entry) > unpackedMost {
		return entry
	}
	b := bytes.NewBuffer(append(make([]byte, 0, len(entry)/4), packedFormat, typePacked))
	w, err := flate.NewWriter(b, flate.BestSpeed)
	if err == nil {
		_, err = w.Write(entry)
		err = errors.Join(err, w.Close())
	}
	if err != nil || b.Len()+entryTrailer >= len(entry) {
		return entry
	}
	// The log keeps the result in memory and counts its length, so it must not pin the larger buffer.
	return bytes.Clone(binary.LittleEndian.AppendUint32(b.Bytes(), crc32.Checksum(b.Bytes(), castagnoli)))
}

// unpack returns the entry that Pack compressed.
func unpack(body []byte) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(body)), unpackedMost))
	if err != nil || len(b) < entryHeader+entryTrailer || b[1] == typePacked {
		return nil, errMalformed
	}
	return b, nil
}
