package jsontree

import (
	"cmp"
	"slices"
	"strings"

	"seqd/server/sql/meter"
)

// This file processes JSON without building a tree, which can be 50 times as large as the text.

// Normalize appends src in the output format of jsonb. Object keys are sorted by length and then bytewise, and the
// last of duplicate keys is kept. The function number returns the text for a number.
func Normalize(m *meter.Meter, dst []byte, src string, number func(string) (string, error)) ([]byte, error) {
	out := normalizer{m: m, dst: meter.Reserve(m, dst, len(src)), number: number}
	p := parser{m: m, src: src, decode: true, discard: true, out: &out}
	_, err := p.document()
	return out.dst, err
}

// normalizer receives the parts of a document from the parser. A nil normalizer ignores them.
type normalizer struct {
	m       *meter.Meter
	dst     []byte
	number  func(string) (string, error)
	members []member // Members of all open objects, outermost first.
}

// member is a key of an object and the place of the key and its value in the output.
type member struct {
	key        string
	start, end int
}

func (o *normalizer) write(s string) {
	if o != nil {
		o.dst = o.m.Write(o.dst, s)
	}
}

func (o *normalizer) scalar(kind Kind, text string) (err error) {
	if o == nil {
		return nil
	}

	switch kind {
	case String:
		o.dst = AppendString(o.m, o.dst, text)
		return nil
	case Number:
		text, err = o.number(text)
	}

	o.write(text)
	return err
}

// beginObject starts an object that is not empty, and returns the argument for endObject.
func (o *normalizer) beginObject() (base int) {
	if o == nil {
		return 0
	}
	o.write("{")
	return len(o.members)
}

func (o *normalizer) key(key string) {
	if o != nil {
		o.members = meter.Append(o.m, o.members, member{key: key, start: len(o.dst)})
		o.dst = o.m.Write(AppendString(o.m, o.dst, key), ": ")
	}
}

func (o *normalizer) compare(a, b member) int {
	o.m.Tick(meter.Step + min(len(a.key), len(b.key)))
	return cmp.Or(cmp.Compare(len(a.key), len(b.key)), strings.Compare(a.key, b.key))
}

// endObject ends an object, and rewrites it if its keys are not in order.
func (o *normalizer) endObject(base int) {
	if o == nil {
		return
	}

	members := o.members[base:]
	sorted := true
	o.members = o.members[:base]
	members[len(members)-1].end = len(o.dst)

	for i := 1; i < len(members); i++ {
		members[i-1].end = members[i].start - len(", ")
		sorted = sorted && o.compare(members[i-1], members[i]) < 0
	}

	if !sorted {
		start, mark := members[0].start, o.m.Mark()
		written := o.m.Join(meter.String(o.dst[start:]))
		slices.SortFunc(members, func(a, b member) int { return cmp.Or(o.compare(a, b), a.start-b.start) })
		o.dst = o.dst[:start]
		for i, x := range members {
			if i+1 < len(members) && o.compare(x, members[i+1]) == 0 {
				continue
			}
			if len(o.dst) > start {
				o.write(", ")
			}
			o.write(written[x.start-start : x.end-start])
		}

		o.m.Release(mark)
	}

	o.write("}")
}

// Scanner returns the values and keys of a valid JSON text in document order.
type Scanner struct {
	p      parser
	counts []int32 // Number of items in each array or object that Next has not yet returned.
}

// Token is a key, a scalar, or the start of an array or object.
type Token struct {
	Kind  Kind
	Text  string // Content of a key or a scalar, as in Node.
	Items int    // Number of elements or members.
}

// NewScanner returns a Scanner for a text that is known to be valid.
func NewScanner(m *meter.Meter, src string) Scanner {
	var counts []int32
	var open []int
	p := parser{m: m, src: src, discard: true}
	for p.next() == nil && p.kind != endToken {
		kind, value := p.valueKind()
		if depth := len(open) - 1; depth >= 0 {
			switch {
			case p.is(']'), p.is('}'):
				open = open[:depth]
			case p.is(','), value && counts[open[depth]] == 0:
				counts[open[depth]]++
			}
		}

		if kind == Array || kind == Object {
			open = append(open, len(counts))
			counts = meter.Append(m, counts, 0)
		}
	}

	return Scanner{p: parser{m: m, src: src, discard: true}, counts: counts}
}

// Next returns the next token. ok is false at the end of the text.
func (s *Scanner) Next() (t Token, ok bool) {
	for s.p.next() == nil && s.p.kind != endToken {
		kind, value := s.p.valueKind()
		switch {
		case kind == Array, kind == Object:
			t = Token{Kind: kind, Items: int(s.counts[0])}
			s.counts = s.counts[1:]
			return t, true
		case value:
			return Token{Kind: kind, Text: s.p.tokenText()}, true
		}
	}

	return Token{}, false
}
