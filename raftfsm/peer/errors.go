package peer

import (
	"encoding/binary"
	"fmt"

	"seqd/protocol/sqlstate"
)

// appendError encodes an error as a 4-byte position followed by six strings, each preceded by its 4-byte length.
// The error's wrapped cause is not sent.
func appendError(b []byte, err error) []byte {
	e := sqlstate.From(err)
	b = binary.BigEndian.AppendUint32(b, uint32(e.Position))
	for _, s := range []string{string(e.Severity), string(e.Code), e.Message, e.Detail, e.Hint, e.Where} {
		b = binary.BigEndian.AppendUint32(b, uint32(len(s)))
		b = append(b, s...)
	}

	return b
}

func decodeError(b []byte) (*sqlstate.Error, error) {
	if len(b) < 4 {
		return nil, fmt.Errorf("%w: encoded error is only %d bytes long", errFrame, len(b))
	}

	e := &sqlstate.Error{Position: int(binary.BigEndian.Uint32(b))}
	b = b[4:]
	for _, s := range []*string{(*string)(&e.Severity), (*string)(&e.Code), &e.Message, &e.Detail, &e.Hint, &e.Where} {
		if len(b) < 4 || uint64(len(b)-4) < uint64(binary.BigEndian.Uint32(b)) {
			return nil, fmt.Errorf("%w: encoded error is truncated", errFrame)
		}
		n := int(binary.BigEndian.Uint32(b))
		*s = string(b[4 : 4+n])
		b = b[4+n:]
	}

	if len(b) != 0 {
		return nil, fmt.Errorf("%w: %d extra bytes after an encoded error", errFrame, len(b))
	}

	return e, nil
}
