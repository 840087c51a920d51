package session

import (
	"bytes"

	"github.com/jackc/pgx/v5/pgproto3"
)

// A script provides decoded messages and no raw bytes, so every message takes the slow path. SetOutput decodes the
// responses that the session writes as raw bytes.

func (c *script) Ahead() []byte     { return nil }
func (c *script) Skip(int)          {}
func (c *script) Message() []byte   { return nil }
func (c *script) Output(int) []byte { return nil }

func (c *script) SetOutput(b []byte) {
	f := pgproto3.NewFrontend(bytes.NewReader(b), nil)
	for {
		msg, err := f.Receive()
		if err != nil {
			return
		}
		c.Send(msg)
	}
}
