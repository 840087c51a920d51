// Package datarow encodes the result of a statement: RowDescription, DataRow and CommandComplete.
//
// A [Writer] encodes values of any type, and charges the session for the copies of large ones. The values of sequences
// have faster encoders, which append the same bytes directly to an output buffer: see [Int8] and [AppendInt8Row].
package datarow

import (
	"bytes"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// Formats holds format codes as in a Bind message: none if all values are text, one for all values, or one per value.
type Formats []int16

// Of returns the format code of value i.
func (f Formats) Of(i int) int16 {
	switch len(f) {
	case 0:
		return pgproto3.TextFormat
	case 1:
		return f[0]
	}

	return f[i]
}

// Binary reports whether value i has the binary format.
func (f Formats) Binary(i int) bool { return f.Of(i) == pgproto3.BinaryFormat }

// Check returns an error if a format code is unknown.
func (f Formats) Check() error {
	for _, code := range f {
		if code != pgproto3.TextFormat && code != pgproto3.BinaryFormat {
			return sqlstate.Errorf(sqlstate.InvalidParameterValue, "unsupported format code: %d", code)
		}
	}
	return nil
}

// Layout holds everything that determines how the rows of a result are encoded.
type Layout struct {
	Columns  []query.Column
	Formats  Formats
	Style    *pgtypes.Style
	Encoding *charset.Encoding // Client encoding; nil if no conversion is needed.
}

// Description returns the RowDescription message. It fails if the client encoding cannot represent a column name.
func (l *Layout) Description() (*pgproto3.RowDescription, error) {
	fields := make([]pgproto3.FieldDescription, len(l.Columns))
	for i, c := range l.Columns {
		name, err := l.encode([]byte(c.Name), 0)
		if err != nil {
			return nil, err
		}
		fields[i] = pgproto3.FieldDescription{
			Name:                 name,
			TableOID:             uint32(c.TableOID),
			TableAttributeNumber: uint16(c.Attnum),
			DataTypeOID:          c.Type,
			DataTypeSize:         pgtypes.Size(c.Type),
			TypeModifier:         c.Typmod,
			Format:               l.Formats.Of(i),
		}
	}

	return &pgproto3.RowDescription{Fields: fields}, nil
}

// encode converts the text in b[from:] to the client encoding.
func (l *Layout) encode(b []byte, from int) ([]byte, error) {
	if l.Encoding == nil || charset.IsASCII(b[from:]) {
		return b, nil
	}
	return l.Encoding.Encode(b[:from], bytes.Clone(b[from:]))
}
