package session

// pendingOutput describes the responses to earlier pipelined messages that are still in the output buffer. They are
// buffered so that a pipeline can be answered with one write.
type pendingOutput byte

const (
	noAnswers pendingOutput = iota
	// someAnswers means that the buffer holds responses but no ReadyForQuery. It must be flushed before a statement
	// blocks. See aboutToWait.
	someAnswers
	// awaitedAnswers means that the buffer includes a ReadyForQuery, which the client may be waiting for. The
	// buffer must then also be flushed before the session waits for input, or both sides would wait forever.
	awaitedAnswers
)

// flush writes the buffered output to the client.
func (s *Session) flush() error {
	s.unflushed = noAnswers
	return s.conn.Flush()
}

// flushCycle flushes the output after ReadyForQuery, unless another message has already arrived.
func (s *Session) flushCycle() error {
	if s.conn.InputWaiting() {
		s.unflushed = awaitedAnswers
		return nil
	}

	s.unflushed = noAnswers
	return s.conn.FlushSoon()
}

// flushAwaited flushes the output if the client may be waiting for it. It must be called before the session waits
// for input.
func (s *Session) flushAwaited() error {
	if s.unflushed != awaitedAnswers {
		return nil
	}
	return s.flush()
}
