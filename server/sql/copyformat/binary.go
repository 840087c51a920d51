package copyformat

import (
	"cmp"
	"encoding/binary"

	"seqd/protocol/sqlstate"
)

// signature is the start of data in binary format.
const signature = "PGCOPY\n\377\r\n\000"

// oidsFlag is the header flag for rows with OIDs, which PostgreSQL 11 and older could write. This bit and all
// higher bits are critical: a reader must reject the data if it does not support them.
const oidsFlag = 1 << 16

// maxAllocation is the size in bytes from which PostgreSQL rejects a field without reading it.
const maxAllocation = 1<<30 - 1

// take returns the next n bytes of the current row. If the data ends first, the error has the given message.
func (r *Reader) take(n int, message string) ([]byte, error) {
	if ok, err := r.in.has(r.offset + n); !ok {
		return nil, cmp.Or(err, error(badFormat("%s", message)))
	}
	r.offset += n
	end := r.in.start + r.offset
	return r.in.buf[end-n : end], nil
}

// release frees the bytes that take has returned.
func (r *Reader) release() {
	r.in.consume(r.offset)
	r.offset = 0
}

func (r *Reader) binaryHeader() error {
	const badSignature, badLength = "COPY file signature not recognized", "invalid COPY file header (missing length)"
	b, err := r.take(len(signature), badSignature)
	if err != nil {
		return err
	}
	if string(b) != signature {
		return badFormat(badSignature)
	}
	if b, err = r.take(4, "invalid COPY file header (missing flags)"); err != nil {
		return err
	}

	switch flags := binary.BigEndian.Uint32(b); {
	case flags&oidsFlag != 0:
		return badFormat("invalid COPY file header (WITH OIDS)")
	case flags > oidsFlag:
		return badFormat("unrecognized critical flags in COPY file header")
	}

	if b, err = r.take(4, badLength); err != nil {
		return err
	}

	extension := int(int32(binary.BigEndian.Uint32(b)))
	if extension < 0 {
		return badFormat(badLength)
	}

	for ; extension > 0 && err == nil; extension -= chunkSize {
		r.release()
		_, err = r.take(min(extension, chunkSize), "invalid COPY file header (wrong length)")
	}

	return err
}

// binaryRow reads the field count that starts a row. It returns false at the trailer or at the end of the data.
// The trailer is optional, and pgx does not send it.
func (r *Reader) binaryRow() (bool, error) {
	r.number++
	r.release()
	if ok, err := r.in.has(2); !ok {
		return false, err
	}

	count := int(int16(binary.BigEndian.Uint16(r.in.consume(2))))
	if count == -1 {
		more, err := r.in.has(1)
		if more {
			err = badFormat("received copy data after EOF marker")
		}
		return false, err
	}

	if count != len(r.options.columns) {
		return false, badFormat("row field count is %d, expected %d", count, len(r.options.columns))
	}

	return true, nil
}

func (r *Reader) binaryField() (Field, error) {
	const truncated = "unexpected EOF in COPY data"
	b, err := r.take(4, truncated)
	if err != nil {
		return Field{}, err
	}

	size := int(int32(binary.BigEndian.Uint32(b)))
	switch {
	case size == -1:
		return Field{Null: true}, nil
	case size < 0:
		return Field{}, badFormat("invalid field size")
	case size >= maxAllocation:
		return Field{}, sqlstate.New(sqlstate.ProgramLimitExceeded, "out of memory").
			WithDetail("Cannot enlarge string buffer containing 0 bytes by %d more bytes.", size)
	}

	b, err = r.take(size, truncated)
	return Field{Data: b}, err
}
