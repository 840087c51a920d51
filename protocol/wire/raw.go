package wire

// The methods in this file let the session's fast path read and write frequent messages as raw bytes, without
// decoding them into structs. All other messages go through Receive and Send.

// Ahead returns the buffered input that Receive has not yet consumed. It consists of complete messages, possibly
// followed by a partial one. The result is valid until the next call to Receive or Next.
func (c *Conn) Ahead() []byte { return c.in.bytes() }

// Skip consumes the first n bytes of the input returned by Ahead. n must be at a message boundary.
func (c *Conn) Skip(n int) { c.in.discard(n) }

// Message returns the raw bytes of the last message returned by Receive. They are valid as long as that message is.
func (c *Conn) Message() []byte { return c.message }

// Output returns the buffer of unflushed output. The caller may append complete messages to it, and must then pass
// the result to SetOutput. The argument is the number of bytes that the caller expects to append. If that many
// bytes do not fit, Output first moves the output to a large buffer.
func (c *Conn) Output(room int) []byte {
	b := c.out.ensureBuffer()
	if cap(b)-len(b) >= room || c.out.from == largeOutputs {
		return b
	}
	c.out.use(largeOutputs)
	return c.out.buf
}

// SetOutput replaces the unflushed output with b. See Output.
func (c *Conn) SetOutput(b []byte) {
	c.out.buf = b
	c.out.afterAppend()
}
