package pginspect

import (
	"encoding/json"
	"errors"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
)

// noteMark is the text that starts a Note within a sequence's comment. Its final brace is the first character of
// the JSON.
const noteMark = "seqd feed: {"

// Block is a range of values that seqd feed has assigned to one sequence. First is the value used first, so in a
// descending sequence it is greater than Last.
type Block struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}

// Bounds returns the MINVALUE and MAXVALUE that limit a sequence to the block.
func (b Block) Bounds() (lowest, highest int64) { return min(b.First, b.Last), max(b.First, b.Last) }

// Note is the state that seqd feed, a command of releases 0.2.0 to 1.1.0, has stored for a sequence in the user's
// database. The sequence is limited to its block until seqd return removes the Note, and no other command may move it
// out of that block.
//
// It is stored as JSON at the end of the sequence's comment.
//
// Version 1 of the format lacks the fields Key, Type, Floor and Previous. Both versions have further fields
// that no command reads.
type Note struct {
	Block
	Start  int64  `json:"start"` // The original START, MINVALUE and MAXVALUE of the sequence.
	Min    int64  `json:"min"`
	Max    int64  `json:"max"`
	Server string `json:"server"` // Identity of the server and database to which Block was assigned.

	// The sequence's name when seqd feed began to manage it. It never changes.
	Key  string `json:"key,omitempty"`
	Type string `json:"type,omitempty"` // Data type to which Min and Max refer.
	// Furthest value that the sequence has used outside its assigned blocks.
	Floor    *int64 `json:"floor,omitempty"`
	Previous *Block `json:"previous,omitempty"` // The block of values that the sequence had previously.
}

// SplitComment separates a sequence's comment into the user's text and the Note of seqd feed. The Note is nil if
// the comment has none.
func SplitComment(comment string) (text string, n *Note, err error) {
	i := strings.LastIndex(comment, noteMark)
	if i < 0 {
		return comment, nil, nil
	}

	rest := comment[i+len(noteMark)-1:]
	d := json.NewDecoder(strings.NewReader(rest))
	if err := d.Decode(&n); err != nil {
		return comment, nil, errors.New("cannot parse the state that seqd feed has stored in the sequence's comment")
	}

	return strings.TrimSuffix(comment[:i], "\n") + rest[d.InputOffset():], n, nil
}

// CommentSQL returns the statement that sets the comment of s.
func CommentSQL(s *Sequence, text string) pgsql.Text {
	if text == "" {
		return "COMMENT ON SEQUENCE " + s.SQL() + " IS NULL"
	}

	return "COMMENT ON SEQUENCE " + s.SQL() + " IS " + pgsql.Literal(text)
}

// Unfed returns s as it would be defined without seqd feed. The result has the same position, but the original
// START, MINVALUE and MAXVALUE. If seqd feed does not manage s, Unfed returns s itself.
//
// The user may have altered s since seqd feed took it over. If the data type has changed, a bound that was the
// limit of the old type becomes the limit of the new type, as in ALTER SEQUENCE … AS. A bound that the user has
// widened stays widened.
func (s *Sequence) Unfed() *Sequence {
	n := s.Note
	if n == nil {
		return s
	}

	u := *s
	lowest, highest := s.Type.Bounds()
	u.Min = max(min(n.Min, s.Min), lowest)
	u.Max = min(max(n.Max, s.Max), highest)
	for _, t := range []Type{SmallInt, Integer} {
		if n.Type != "" && n.Type != t.String() {
			continue
		}

		oldLowest, oldHighest := t.Bounds()
		if n.Min == oldLowest && u.Min == oldLowest {
			u.Min = lowest
		}
		if n.Max == oldHighest && u.Max == oldHighest {
			u.Max = highest
		}
	}

	u.Start = min(max(n.Start, u.Min), u.Max)
	u.Note = nil
	return &u
}
