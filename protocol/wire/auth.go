package wire

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/sqlstate"
)

// ReceivePassword reads the client's response to an authentication request. PasswordMessage, SASLInitialResponse
// and SASLResponse share one type byte, so authType (a pgproto3.AuthType constant) says which one to expect. After
// any error, the caller must close the connection.
func (c *Conn) ReceivePassword(authType uint32) (pgproto3.FrontendMessage, error) {
	expected := "password"
	limit := uint32(maxAuthTokenLen)
	if authType == pgproto3.AuthTypeSASL || authType == pgproto3.AuthTypeSASLContinue {
		expected = "SASL"
		limit = maxSASLMessageLen
	}
	if err := c.in.fill(5); err != nil {
		return nil, err
	}

	header := c.in.bytes()
	if header[0] != 'p' {
		return nil, sqlstate.Fatalf(sqlstate.ProtocolViolation,
			"expected %s response, got message type %d", expected, header[0])
	}

	length := binary.BigEndian.Uint32(header[1:5])
	if length < 4 || length > limit {
		return nil, invalidLength()
	}

	typ, body, err := c.body('p', int(length))
	if err != nil {
		return nil, err
	}
	if err := checkPassword(authType, body); err != nil {
		return nil, err
	}

	msg, err := decodeFrame(typ, body, authType)
	if err != nil {
		return nil, sqlstate.Fatalf(sqlstate.ProtocolViolation, "invalid message format")
	}

	return msg, nil
}

// checkPassword rejects a malformed response with the error that PostgreSQL would report. pgproto3 reports
// different errors, and misses some cases.
func checkPassword(authType uint32, body []byte) error {
	switch authType {
	case pgproto3.AuthTypeCleartextPassword, pgproto3.AuthTypeMD5Password:
		if len(body) == 0 || bytes.IndexByte(body, 0) != len(body)-1 {
			return sqlstate.Fatalf(sqlstate.ProtocolViolation, "invalid password packet size")
		}

	case pgproto3.AuthTypeSASL:
		cur := cursor{rest: body}
		var mechanism string
		cur.str(&mechanism)

		if length := int32(cur.uint32()); length != -1 {
			cur.bytes(int(length))
		}

		cur.end()
		if cur.err != nil {
			return sqlstate.Fatalf(cur.err.Code, "%s", cur.err.Message)
		}
	}

	return nil
}

// decodeFrame decodes one complete message with pgproto3.Backend.
func decodeFrame(typ byte, body []byte, authType uint32) (pgproto3.FrontendMessage, error) {
	header := binary.BigEndian.AppendUint32([]byte{typ}, uint32(len(body)+4))
	backend := pgproto3.NewBackend(io.MultiReader(bytes.NewReader(header), bytes.NewReader(body)), nil)
	if err := backend.SetAuthType(authType); err != nil {
		return nil, err
	}
	return backend.Receive()
}
