package session

// unflushed is what the output has for earlier messages of a pipeline, whose answers leave in one write.
type unflushed byte

const (
	noAnswers unflushed = iota
	// someAnswers are sent before a statement waits: see aboutToWait.
	someAnswers
	// awaitedAnswers have a ReadyForQuery among them. The client may send nothing more until it has that, so they
	// are also sent before the session waits for the client.
	awaitedAnswers
)

func (s *Session) flush() error {
	s.unflushed = noAnswers
	return s.conn.Flush()
}

// flushCycle is called after ReadyForQuery. It keeps the output back if another message is there.
func (s *Session) flushCycle() error {
	if s.conn.InputWaiting() {
		s.unflushed = awaitedAnswers
		return nil
	}
	s.unflushed = noAnswers
	return s.conn.FlushSoon()
}

// flushAwaited must be called before the session waits for its client.
func (s *Session) flushAwaited() error {
	if s.unflushed != awaitedAnswers {
		return nil
	}
	return s.flush()
}
