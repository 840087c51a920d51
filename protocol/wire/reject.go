package wire

import (
	"time"

	"seqd/protocol/sqlstate"
)

// A message that exceeds a limit closes the connection. It may have had rows, and a client such as psql would otherwise
// continue with statements that depend on them, such as a setval from max(id).
//
// The message is read to its end before the error is sent. Most clients do not look for a response while they are
// writing, and would report a closed connection as a crash of the server.

// Limits on the wait for a message that exceeds Config.MaxMessageSize. The session keeps its locks meanwhile.
const (
	discardChunk        = 256 << 10        // bytes
	discardChunkTimeout = 2 * time.Second  // for each chunk
	discardTimeout      = 30 * time.Second // for the whole message
)

// rejectTooLong discards a message that exceeds Config.MaxMessageSize, and returns a FATAL error. It does not wait for
// the end of a message that arrives too slowly.
func (c *Conn) rejectTooLong(length int) error {
	cause := sqlstate.Fatalf(sqlstate.ProgramLimitExceeded,
		"message of %d bytes is longer than the limit of %d bytes", length, c.cfg.MaxMessageSize).
		WithHint("Send less data at once, or raise --max-message-size.")

	c.HandOff()
	if c.out.owner != nil {
		c.out.owner.BeforeWait(0)
	}

	deadline := time.Now().Add(discardTimeout)
	for left := 1 + length; left > 0; left -= discardChunk {
		// The read deadline belongs to the session, which uses it for its idle timeouts.
		timer := time.AfterFunc(min(discardChunkTimeout, time.Until(deadline)), c.Interrupt)
		err := c.discard(min(left, discardChunk))

		if expired := !timer.Stop(); expired {
			c.desynced = true
			return cause
		}
		if err != nil {
			return err
		}
	}

	c.rejected = true
	return cause
}

// reject discards a message for which the owner has no memory, and returns cause as a FATAL error. The beginning of the
// message is in the buffer.
func (c *Conn) reject(size int, cause *sqlstate.Error) error {
	_ = c.out.owner.ReserveInput(0) // releasing cannot fail
	if cause.Severity == sqlstate.SeverityFatal {
		c.desynced = true
		return cause
	}
	if err := c.discard(size); err != nil {
		return err
	}

	c.rejected = true
	fatal := *cause
	fatal.Severity = sqlstate.SeverityFatal
	return &fatal
}

// discard consumes size bytes of input without keeping them.
func (c *Conn) discard(size int) error {
	for size > 0 {
		if err := c.in.fill(1); err != nil {
			c.desynced = true
			return unexpectedEOF(err)
		}

		n := min(size, c.in.buffered())
		c.in.discard(n)
		size -= n
	}

	return nil
}
