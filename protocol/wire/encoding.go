package wire

import (
	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
)

// SetEncoding sets the client encoding; nil means UTF-8. Receive converts all strings from this encoding to UTF-8,
// and SendError converts the fields of errors to it. The session must convert parameter values and all other
// output, because only the session knows which values are text.
func (c *Conn) SetEncoding(e *charset.Encoding) { c.encoding = e }

// encodeError returns a copy of e with its text fields converted to the client encoding.
func (c *Conn) encodeError(e *sqlstate.Error) (*sqlstate.Error, error) {
	encoded := *e
	for _, text := range [...]*string{
		&encoded.Message, &encoded.Detail, &encoded.Hint, &encoded.Where, &encoded.Schema, &encoded.Table, &encoded.Constraint,
		&encoded.Column, &encoded.DataType, &encoded.InternalQuery,
	} {
		var err error
		if *text, err = c.encoding.EncodeString(*text); err != nil {
			return nil, err
		}
	}
	return &encoded, nil
}
