package codec

import (
	"bytes"
	"io"
	"sync"

	"github.com/klauspost/compress/flate"
)

// CheckEntry returns the error that DecodeEntry would return for an entry that is damaged or that a newer release
// wrote. It decodes only the header of a command or a chunk, which can hold thousands of objects or keys. That is
// enough, because in every format the checksum covers all stored bytes, and a newer release marks its additions with a
// newer version or type.
func CheckEntry(b []byte) error {
	version, typ, body, err := splitEntry(b)
	if err != nil {
		return err
	}

	if isPacked(version, typ) {
		version, typ = packedHeader(body)
	}

	holdsData := typ == typeChunk || newCommand(typ) != nil
	if holdsData && isKnownFormat(version) {
		return nil
	}

	// The other entries are small, and one of them announces a newer format in its body.
	_, err = DecodeEntry(b)
	return err
}

// packedHeaderBytes is the number of compressed bytes that packedHeader reads. They hold the Huffman tables and the
// first symbols. Given more input, the decompressor would fill its window of 32 KiB before it returned anything.
const packedHeaderBytes = 320

// unpackers holds decompressors for reuse.
var unpackers = sync.Pool{New: func() any { return flate.NewReader(bytes.NewReader(nil)) }}

// packedHeader returns the version and the type of the entry in a compressed body, or zeros if it cannot read them.
func packedHeader(body []byte) (version, typ byte) {
	r := unpackers.Get().(io.Reader)
	defer unpackers.Put(r)

	start := body[:min(len(body), packedHeaderBytes)]
	if err := r.(flate.Resetter).Reset(bytes.NewReader(start), nil); err != nil {
		return 0, 0
	}

	var header [entryHeader]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return 0, 0
	}

	return header[0], header[1]
}
