package codec

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// textPool lets decoded strings and lists of them share heap allocations. Each string keeps all the others in memory,
// so they should have the same lifetime. The zero value is ready to use.
type textPool struct {
	content strings.Builder
	singles []string // Unused memory for lists of one element.
}

// reserve makes room for the given number of one-element lists, and for strings with the given total size.
func (p *textPool) reserve(singles, size int) {
	p.singles = make([]string, singles)
	p.content.Grow(size)
}

// take consumes the next field, which must be length-delimited, and returns a copy of it.
func (p *textPool) take(c *coder) string {
	start := p.content.Len()
	p.content.Write(c.takeBytes())
	return p.content.String()[start:]
}

// text is like the function text.
func (p *textPool) text(c *coder, n protowire.Number, v *string) {
	if c.number == n {
		*v = p.take(c)
	} else {
		text(c, n, v)
	}
}

// texts describes a repeated bytes field, including any empty elements.
func (p *textPool) texts(c *coder, n protowire.Number, v *[]string) {
	if !c.decoding {
		for _, s := range *v {
			c.putString(n, s)
		}
		return
	}

	if c.number == n && *v == nil && len(p.singles) > 0 {
		*v = append(p.singles[:0:1], p.take(c))
		p.singles = p.singles[1:]
	}
	if c.number != n {
		return
	}

	count, size := c.measure()
	p.content.Grow(size)
	*v = slices.Grow(*v, count)
	for c.number == n {
		*v = append(*v, p.take(c))
	}
}
