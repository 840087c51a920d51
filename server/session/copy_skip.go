package session

import (
	"bytes"

	"seqd/engine/sql/parser"
)

// copyIntoMissingColumn handles COPY with an invalid column list. While a dump is being restored, the rows are read
// and discarded. Otherwise psql would run the rows as SQL and lose the next statement, which may be a setval.
func (s *Session) copyIntoMissingColumn(c *parser.CopyStmt, err error) (result, error) {
	if !c.From || !s.canSkipChange(c, err, true) {
		return result{}, err
	}
	if err := s.startCopyIn(len(c.Columns), false); err != nil {
		return result{}, err
	}
	return s.skipCopyRows(err, true)
}

// skippedRows checks the COPY rows that a dump restore discards. It looks for an end marker (\.) with trailing
// characters, such as a space added by an editor. psql does not recognize such a marker, and sends the rest of the
// dump as rows. Without this check, the dump's setval statements would be lost silently.
type skippedRows struct {
	text []byte // The last bytes of the previous chunk, followed by the current chunk.
}

// hasCorruptEndMarker scans the next chunk of data and reports whether a line starts with the end marker but has
// more characters after it.
func (r *skippedRows) hasCorruptEndMarker(data []byte) bool {
	r.text = append(r.text, data...)
	found := false
	for rest := r.text; !found; {
		var more bool
		if _, rest, more = bytes.Cut(rest, []byte("\n\\.")); !more || len(rest) == 0 {
			break
		}
		found = rest[0] != '\n' && rest[0] != '\r'
	}
	r.text = append(r.text[:0], r.text[max(0, len(r.text)-3):]...)
	return found
}
