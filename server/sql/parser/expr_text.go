package parser

import (
	"strings"

	"seqd/server/sql/meter"
)

// expressionFrom is like textFrom, for an expression that the catalog may store as text. The result has no comments,
// and each string constant is written in one piece between plain quotes. It therefore means the same under every
// setting of standard_conforming_strings, and the code that reads stored text needs to know only that one form.
func (p *parser) expressionFrom(start int) string {
	text := p.src[start:p.prevEnd]
	var b strings.Builder
	done := 0
	err := Scan(p.meter, text, Strings{Escapes: p.strings.Escapes}, func(t Token) error {
		gap := text[done:t.Start]
		if strings.ContainsAny(gap, "-/") {
			gap = " "
		}

		written := text[t.Start:t.End]
		if t.Class == TokenString {
			written = "'" + strings.ReplaceAll(t.Text, "'", "''") + "'"
			if gap == "" && strings.HasSuffix(text[:done], "&") { // u&$$x$$ must not become u&'x'.
				gap = " "
			}
		}

		b.WriteString(gap)
		b.WriteString(written)
		done = t.End
		return nil
	})
	if err != nil { // The text has been scanned before, so the statement was canceled.
		meter.Throw(err)
	}

	return b.String()
}
