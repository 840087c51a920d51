package seqdserver

import (
	"bytes"
	"regexp"
)

// bugReport matches a line of the server log, as text or JSON, whose message starts with "BUG: ". The server logs such
// a message for a programming error that it can survive.
var bugReport = regexp.MustCompile(`msg(=|":)"BUG: `)

// bugDetector receives the output of a server, and panics at a bugReport. Package exec calls it on a goroutine of its
// own, so the panic stops even a test that tolerates failing servers.
type bugDetector struct {
	line []byte // The incomplete last line.
}

// Write implements io.Writer.
func (d *bugDetector) Write(output []byte) (int, error) {
	for part := range bytes.Lines(output) {
		d.line = append(d.line, part...)
		if !bytes.HasSuffix(part, []byte("\n")) {
			break
		}

		if bugReport.Match(d.line) {
			panic("seqd has reported a bug: " + string(d.line))
		}
		d.line = d.line[:0]
	}

	return len(output), nil
}
