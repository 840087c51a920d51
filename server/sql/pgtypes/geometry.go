package pgtypes

import (
	"math"
	"regexp"
	"strings"
	"sync"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// geometryTolerance is the largest difference between coordinates that PostgreSQL regards as equal.
const geometryTolerance = 1e-6

// floatPrefix matches what C's strtod reads as a number.
var floatPrefix = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[-+]?(?i:0x(?:[\da-f]+\.?[\da-f]*|\.[\da-f]+)(?:p[-+]?\d+)?|` +
		`(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?|inf(?:inity)?|nan)`)
})

// geometryDelimiters holds the characters that separate the numbers of a geometric value.
const geometryDelimiters = ",()[]{}<>" + spaces

func isGeometric(typ OID) bool {
	return typ == point || typ == lseg || typ == path || typ == Box || typ == polygon || typ == line || typ == circle
}

// geometryParser reads the text of a geometric value. Its methods throw their errors (see meter.Throw).
type geometryParser struct {
	m     *meter.Meter
	typ   OID
	input string
	rest  string
}

func (p *geometryParser) require(ok bool) {
	if !ok {
		meter.Throw(invalidSyntax(Format(p.typ), p.input))
	}
}

// accept skips the next character if it is one of the given ones, and then any white space.
func (p *geometryParser) accept(characters string) bool {
	if p.rest == "" || strings.IndexByte(characters, p.rest[0]) < 0 {
		return false
	}
	p.rest = skipSpaces(p.m, p.rest[1:])
	return true
}

// acceptOuter skips a parenthesis that another one follows directly.
func (p *geometryParser) acceptOuter() bool {
	return strings.HasPrefix(p.rest, "(") && strings.HasPrefix(skipSpaces(p.m, p.rest[1:]), "(") && p.accept("(")
}

// acceptOnly skips a parenthesis if the rest of the text opens no other.
func (p *geometryParser) acceptOnly() bool {
	return strings.HasPrefix(p.rest, "(") && p.m.Index(p.rest[1:], "(") < 0 && p.accept("(")
}

func (p *geometryParser) number() float64 {
	word := p.rest[:min(len(p.rest), meter.MaxUnmetered+1)]
	if end := strings.IndexAny(word, geometryDelimiters); end >= 0 {
		word = word[:end]
	}

	p.m.Tick(meter.Step * (1 + len(word)))
	word = floatPrefix().FindString(meter.Bounded(word))
	p.require(word != "")

	v, err := parseFloat(word, 64, "double precision")
	if err != nil {
		meter.Throw(err)
	}

	p.rest = skipSpaces(p.m, p.rest[len(word):])
	return v.Float()
}

func (p *geometryParser) point() (x, y float64) {
	enclosed := p.accept("(")
	x = p.number()
	p.require(p.accept(","))
	y = p.number()
	p.require(!enclosed || p.accept(")"))
	return x, y
}

// points returns the coordinates of n points. open reports whether square brackets enclose them.
func (p *geometryParser) points(n int) (coordinates []float64, open bool) {
	open = p.typ != Box && p.typ != polygon && p.accept("[")
	enclosed := !open && (p.acceptOuter() || p.acceptOnly())
	for range n {
		p.rest = skipSpaces(p.m, p.rest)
		x, y := p.point()
		coordinates = meter.Append(p.m, meter.Append(p.m, coordinates, x), y)
		p.rest = strings.TrimPrefix(p.rest, ",")
	}

	p.require((!open || p.accept("])")) && (!enclosed || p.accept(")")))
	return coordinates, open
}

// allPoints is points for a path or a polygon, whose number of points follows from the number of commas.
func (p *geometryParser) allPoints() (coordinates []float64, open bool) {
	commas := 0
	for chunk := range p.m.Chunks(p.rest) {
		commas += strings.Count(chunk, ",")
	}
	p.require(commas%2 == 1)

	enclosed := p.typ == path && p.acceptOnly()
	coordinates, open = p.points((commas + 1) / 2)
	p.require(!enclosed || p.accept(")"))
	return coordinates, open
}

// line returns the coefficients of the equation Ax + By + C = 0. The text has either these, or two points.
func (p *geometryParser) line() []float64 {
	invalid := func(reason string) {
		meter.Throw(sqlstate.Errorf(sqlstate.InvalidTextRepresentation, "invalid line specification: %s", reason))
	}
	isZero := func(f float64) bool { return math.Abs(f) <= geometryTolerance }

	if p.accept("{") {
		var c []float64
		for _, delimiter := range []string{",", ",", "}"} {
			c = append(c, p.number())
			p.require(p.accept(delimiter))
		}

		p.require(p.rest == "")
		if isZero(c[0]) && isZero(c[1]) {
			invalid("A and B cannot both be zero")
		}
		return c
	}

	c, _ := p.points(2)
	p.require(p.rest == "")
	for _, f := range c {
		if size := math.Abs(f); f != 0 && !(size > 1e-50 && size < 1e50) { // The result could be out of range.
			meter.Throw(unsupportedInput(line, p.input, "Write the line as {A,B,C}."))
		}
	}

	switch dx, dy := c[0]-c[2], c[1]-c[3]; {
	case isZero(dx) && isZero(dy):
		invalid("must be two distinct points")
	case isZero(dx):
		return []float64{-1, 0, c[0]}
	case isZero(dy):
		return []float64{0, -1, c[1]}
	}

	// The conversion prevents a fused multiplication and subtraction. Adding 0 turns -0 into 0.
	slope := (c[1] - c[3]) / (c[0] - c[2])
	return []float64{slope, -1, c[1] - float64(slope*c[0]) + 0}
}

// value returns the numbers of the value, and the layout of its text, in which each # stands for a number.
func (p *geometryParser) value() (c []float64, layout string) {
	switch p.typ {
	case point:
		x, y := p.point()
		return []float64{x, y}, "(#,#)"

	case lseg:
		c, _ = p.points(2)
		return c, "[(#,#),(#,#)]"

	case Box: // The upper right corner comes first.
		c, _ = p.points(2)
		for i := range 2 {
			if Compare(Float8, NewFloat(c[i]), NewFloat(c[i+2])) < 0 {
				c[i], c[i+2] = c[i+2], c[i]
			}
		}
		return c, "(#,#),(#,#)"

	case line:
		return p.line(), "{#,#,#}"

	case circle:
		enclosed := p.accept("<") || p.acceptOuter()
		x, y := p.point()
		p.accept(",")
		radius := p.number()
		p.require(!(radius < 0) && (!enclosed || p.accept(">)")))
		return []float64{x, y, radius}, "<(#,#),#>"
	}

	c, open := p.allPoints()
	points := meter.String(p.m.Repeat(nil, ",(#,#)", len(c)/2))[1:]
	if open {
		return c, p.m.Join("[", points, "]")
	}

	return c, p.m.Join("(", points, ")")
}

// formatGeometry parses a geometric value, and returns its text in the given style.
func formatGeometry(m *meter.Meter, st *Style, typ OID, s string) (_ string, err error) {
	defer meter.Catch(&err)

	p := geometryParser{m: m, typ: typ, input: s, rest: skipSpaces(m, s)}
	numbers, layout := p.value()
	p.require(p.rest == "")

	var out []byte
	for _, f := range numbers {
		var before string
		before, layout, _ = strings.Cut(layout, "#")
		m.Tick(meter.Step)
		out = st.appendFloat(meter.Reserve(m, m.Write(out, before), scalarText), f, 64)
	}

	return meter.String(m.Write(out, layout)), nil
}

func (s *Style) roundsGeometry(typ OID) bool { return s.FloatDigits <= 0 && isGeometric(typ) }

// appendRoundedGeometry appends a geometric value with as many digits as extra_float_digits allows. It appends invalid
// text unchanged.
func (s *Style) appendRoundedGeometry(dst []byte, typ OID, stored string) []byte {
	m := s.meter()
	defer m.Release(m.Mark())

	text, err := formatGeometry(m, s, typ, stored)
	if IsRejectedInput(err) {
		return append(dst, stored...)
	}
	if err != nil {
		meter.Throw(err)
	}

	return append(dst, text...)
}
