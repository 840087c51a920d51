package session

import (
	"bytes"

	"github.com/jackc/pgx/v5/pgproto3"
)

// A script has messages and no bytes, so that everything goes the general way. SetOutput decodes
// answers that the session writes as bytes.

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
