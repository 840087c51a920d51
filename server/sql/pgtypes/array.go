package pgtypes

import (
	"bytes"
	"strconv"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// MaxDims is the maximum number of dimensions of an array.
const MaxDims = 6

// MaxArraySize is the maximum number of elements in an array.
const MaxArraySize = 134217727

func appendVector(m *meter.Meter, dst []byte, a *Array) []byte {
	for i, e := range a.Elems {
		if i > 0 {
			dst = append(dst, ' ')
		}
		m.Tick(meter.Step)
		dst = strconv.AppendInt(meter.Reserve(m, dst, scalarText), e.num, 10)
	}

	return dst
}

func parseVector(elem OID, s string) (Value, error) {
	a := &Array{Elem: elem}
	for _, f := range strings.FieldsFunc(s, func(r rune) bool { return strings.ContainsRune(spaces, r) }) {
		v, err := ParseText(elem, f)
		if err != nil {
			return Null(), err
		}
		a.Elems = append(a.Elems, v)
	}

	a.Dims = []Dim{{Len: int32(len(a.Elems)), Lower: 0}} // One dimension, even if there are no elements.
	return NewArray(a), nil
}

// appendArray is array_out.
func (s *Style) appendArray(m *meter.Meter, dst []byte, a *Array) []byte {
	if len(a.Dims) == 0 {
		return m.Write(dst, "{}")
	}

	for _, d := range a.Dims {
		if d.Lower != 1 {
			for _, d := range a.Dims {
				dst = append(dst, '[')
				dst = strconv.AppendInt(dst, int64(d.Lower), 10)
				dst = append(dst, ':')
				dst = strconv.AppendInt(dst, int64(d.Lower)+int64(d.Len)-1, 10)
				dst = append(dst, ']')
			}

			dst = append(dst, '=')
			break
		}
	}

	at := 0
	return s.appendDim(m, dst, a, a.Dims, &at)
}

func (s *Style) appendDim(m *meter.Meter, dst []byte, a *Array, dims []Dim, at *int) []byte {
	dst = append(meter.Reserve(m, dst, scalarText), '{')
	for i := range int(dims[0].Len) {
		if i > 0 {
			dst = meter.Append(m, dst, delimiter(a.Elem))
		}
		if len(dims) > 1 {
			dst = s.appendDim(m, dst, a, dims[1:], at)
			continue
		}

		v := a.Elems[*at]
		*at++
		if v.IsNull() {
			dst = m.Write(dst, "NULL")
			continue
		}

		if a.Elem == Int2 || a.Elem == Int4 || a.Elem == Int8 { // An integer never needs quotes.
			m.Tick(meter.Step)
			dst = strconv.AppendInt(meter.Reserve(m, dst, len("-9223372036854775808}")), v.num, 10)
			continue
		}

		start := len(dst)
		dst = s.appendPart(m, dst, a.Elem, v)
		null := len(dst)-start == 4 && bytes.EqualFold(dst[start:], []byte("null"))
		dst = quote(m, dst, start, null, [3]byte{'{', '}', delimiter(a.Elem)}, false)
	}

	return meter.Append(m, dst, '}')
}

// delimiter returns the character that separates the elements of an array (pg_type.typdelim).
func delimiter(elem OID) byte {
	if elem == Box {
		return ';'
	}
	return ','
}

// quote puts dst[start:] in double quotes if force is set, or if it is empty or contains white space or a special
// character. It escapes quotes and backslashes by doubling them if double is set, and otherwise with a backslash.
func quote(m *meter.Meter, dst []byte, start int, force bool, special [3]byte, double bool) []byte {
	escapes := 0
	for _, c := range dst[start:] {
		m.Tick(1)
		if c == '"' || c == '\\' {
			escapes++
		} else if c == special[0] || c == special[1] || c == special[2] || isSpaceByte(c) {
			force = true
		}
	}

	if !force && escapes == 0 && len(dst) > start {
		return dst
	}

	end := len(dst)
	dst = meter.Reserve(m, dst, escapes+2)[:end+escapes+2]
	to := len(dst) - 1
	dst[to] = '"'

	for from := end - 1; from >= start; from-- {
		m.Tick(1)
		c := dst[from]
		to--
		dst[to] = c

		if c == '"' || c == '\\' {
			to--
			dst[to] = '\\'
			if double {
				dst[to] = c
			}
		}
	}

	dst[start] = '"'
	return dst
}

// appendRecord is record_out.
func (s *Style) appendRecord(m *meter.Meter, dst []byte, r *RecordValue) []byte {
	dst = meter.Append(m, dst, '(')
	for i, v := range r.Fields {
		if i > 0 {
			dst = meter.Append(m, dst, ',')
		}
		if v.IsNull() {
			continue
		}
		start := len(dst)
		dst = quote(m, s.appendPart(m, dst, r.Types[i], v), start, false, [3]byte{'(', ')', ','}, true)
	}

	return meter.Append(m, dst, ')')
}

// arrayReader is array_in: a recursive reader of {…} with quoting.
type arrayReader struct {
	m     *meter.Meter
	buf   []byte // Text of the current element.
	src   string
	off   int
	elem  OID
	parse func(string) (Value, error)
	elems []Value
	lens  []int32 // length of each depth, -1 while unknown
}

// ParseArrayWith is Style.ParseArray in the default style.
func ParseArrayWith(elem OID, s string, parse func(string) (Value, error)) (Value, error) {
	return Default.ParseArray(elem, s, parse)
}

// ParseArray parses an array literal, calling parse for each element.
func (st *Style) ParseArray(elem OID, s string, parse func(string) (Value, error)) (_ Value, err error) {
	m := st.meter()
	defer m.Release(m.Mark())
	defer meter.Catch(&err)

	r := &arrayReader{m: m, src: s, elem: elem, parse: parse}
	lowers, err := r.bounds()
	if err != nil {
		return Null(), err
	}
	if len(s) > meter.ChunkSize { // A growing slice would need up to 2.5 times the memory.
		r.elems = meter.Reserve(m, r.elems, countElements(m, s, delimiter(elem)))
	}
	if err := r.level(0); err != nil {
		return Null(), err
	}

	r.space()
	if r.off < len(r.src) {
		return Null(), r.malformed("Junk after closing right brace.")
	}

	a := &Array{Elem: elem, Elems: r.elems}
	if len(r.elems) == 0 {
		if len(r.lens) > 1 {
			return Null(), r.malformed(`Unexpected "}" character.`)
		}
		return NewArray(a), nil
	}

	if lowers != nil && len(lowers) != len(r.lens) {
		return Null(), r.malformed("Specified array dimensions do not match array contents.")
	}

	for i, n := range r.lens {
		d := Dim{Len: n, Lower: 1}
		if lowers != nil {
			if lowers[i].Len != n {
				return Null(), r.malformed("Specified array dimensions do not match array contents.")
			}
			d.Lower = lowers[i].Lower
		}
		a.Dims = append(a.Dims, d)
	}

	return NewArray(a), nil
}

// countElements returns the number of elements in a valid array literal that is not empty.
func countElements(m *meter.Meter, s string, delimiter byte) int {
	count := 1
	quoted := false
	escaped := false
	for chunk := range m.Chunks(s) {
		for _, c := range []byte(chunk) {
			switch {
			case escaped || c == '\\':
				escaped = !escaped
			case c == '"':
				quoted = !quoted
			case c == delimiter && !quoted:
				count++
			}
		}
	}

	return count
}

func (st *Style) parseArray(elem OID, s string) (Value, error) {
	return st.ParseArray(elem, s, func(t string) (Value, error) { return st.ParseText(elem, t) })
}

func (r *arrayReader) malformed(detail string) error {
	return sqlstate.Errorf(sqlstate.InvalidTextRepresentation, `malformed array literal: "%s"`, meter.Excerpt(r.src)).
		WithDetail("%s", detail)
}

func (r *arrayReader) space() {
	for r.off < len(r.src) && strings.IndexByte(spaces, r.src[r.off]) >= 0 {
		r.m.Tick(1)
		r.off++
	}
}

func (r *arrayReader) peek() byte {
	if r.off < len(r.src) {
		return r.src[r.off]
	}
	return 0
}

// bounds parses the optional prefix [l:u][l:u]=.
func (r *arrayReader) bounds() ([]Dim, error) {
	r.space()
	if r.peek() != '[' {
		if r.peek() != '{' {
			return nil, r.malformed(`Array value must start with "{" or dimension information.`)
		}
		return nil, nil
	}

	var dims []Dim
	for r.peek() == '[' {
		end := strings.IndexByte(r.src[r.off:], ']')
		if end < 0 {
			return nil, r.malformed(`Missing "]" after array dimensions.`)
		}

		spec := meter.Excerpt(r.src[r.off+1 : r.off+end])
		r.off += end + 1

		lo, hi, ok := strings.Cut(spec, ":")
		if !ok {
			lo, hi = "1", spec
		}

		l, err1 := strconv.ParseInt(lo, 10, 32)
		h, err2 := strconv.ParseInt(hi, 10, 32)
		if err1 != nil || err2 != nil {
			return nil, r.malformed(`"[" must introduce explicitly-specified array dimensions.`)
		}
		if h < l {
			return nil, sqlstate.New(sqlstate.ArraySubscriptError, "upper bound cannot be less than lower bound")
		}

		dims = append(dims, Dim{Len: int32(h - l + 1), Lower: int32(l)})
		if len(dims) > MaxDims {
			return nil, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
				"number of array dimensions (%d) exceeds the maximum allowed (%d)", len(dims), MaxDims)
		}

		r.space()
	}

	if r.peek() != '=' {
		return nil, r.malformed(`Missing "=" after array dimensions.`)
	}

	r.off++
	r.space()
	if r.peek() != '{' {
		return nil, r.malformed(`Array contents must start with "{".`)
	}

	return dims, nil
}

// level parses one {…}. r.off must be at the opening brace.
func (r *arrayReader) level(depth int) error {
	if depth >= MaxDims {
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"number of array dimensions (%d) exceeds the maximum allowed (%d)", depth+1, MaxDims)
	}

	if depth == len(r.lens) {
		if len(r.elems) > 0 {
			return r.ragged()
		}
		r.lens = append(r.lens, -1)
	}

	r.off++
	count := int32(0)
	for {
		r.m.Tick(meter.Step)
		r.space()

		switch c := r.peek(); {
		case c == 0 && r.off >= len(r.src):
			return r.malformed("Unexpected end of input.")
		case c == '}' && count == 0:
			r.off++
			return r.closed(depth, 0)
		case c == '{':
			if err := r.level(depth + 1); err != nil {
				return err
			}
		default:
			if depth+1 != len(r.lens) {
				return r.ragged()
			}
			if err := r.item(); err != nil {
				return err
			}
		}

		count++
		r.space()

		switch r.peek() {
		case delimiter(r.elem):
			r.off++
			r.space()
			if r.peek() == '}' {
				return r.malformed(`Unexpected "}" character.`)
			}
		case '}':
			r.off++
			return r.closed(depth, count)
		case 0:
			return r.malformed("Unexpected end of input.")
		default:
			return r.malformed("Unexpected array element.")
		}
	}
}

func (r *arrayReader) ragged() error {
	return r.malformed("Multidimensional arrays must have sub-arrays with matching dimensions.")
}

func (r *arrayReader) closed(depth int, count int32) error {
	if r.lens[depth] >= 0 && r.lens[depth] != count {
		return r.ragged()
	}
	r.lens[depth] = count
	return nil
}

// item reads one element, quoted or not.
func (r *arrayReader) item() error {
	r.buf = r.buf[:0]
	quoted := false
	end := 0 // length up to the last character that is not trailing space
	for r.off < len(r.src) {
		r.m.Tick(1)
		c := r.src[r.off]
		switch {
		case c == '"':
			if quoted || len(r.buf) > 0 {
				return r.malformed("Unexpected array element.")
			}

			quoted = true
			if err := r.quotedItem(); err != nil {
				return err
			}

			end = len(r.buf)
			continue

		case c == '\\':
			if r.off+1 >= len(r.src) {
				return r.malformed("Unexpected end of input.")
			}
			r.buf = meter.Append(r.m, r.buf, r.src[r.off+1])
			r.off += 2
			end = len(r.buf)
			continue

		case c == '{':
			return r.malformed(`Unexpected "{" character.`)

		case c == delimiter(r.elem) || c == '}':
			return r.store(r.buf[:end], quoted)

		case strings.IndexByte(spaces, c) >= 0:
			if !quoted {
				r.buf = meter.Append(r.m, r.buf, c)
			}

		default:
			if quoted {
				return r.malformed("Unexpected array element.")
			}
			r.copyRun()
			end = len(r.buf)
		}

		r.off++
	}

	return r.malformed("Unexpected end of input.")
}

func (r *arrayReader) quotedItem() error {
	for r.off++; r.off < len(r.src); r.off++ {
		switch r.src[r.off] {
		case '"':
			r.off++
			return nil
		case '\\':
			r.off++
			if r.off >= len(r.src) {
				return r.malformed("Unexpected end of input.")
			}
			r.buf = meter.Append(r.m, r.buf, r.src[r.off])
		default:
			r.copyRun()
		}
	}

	return r.malformed("Unexpected end of input.")
}

// copyRun appends the current character to r.buf, and some of the following ones if they have no special meaning. It
// leaves r.off at the last character that it has copied.
func (r *arrayReader) copyRun() {
	rest := r.src[r.off:min(r.off+meter.ChunkSize, len(r.src))]
	n := 1
	for n < len(rest) && !endsRun[rest[n]] {
		n++
	}

	r.m.Tick(n)
	r.buf = append(meter.Reserve(r.m, r.buf, n), rest[:n]...)
	r.off += n - 1
}

// endsRun marks the characters that can have a special meaning in an array literal.
var endsRun = func() (marked [256]bool) {
	for _, c := range []byte(`"\{},;` + spaces) {
		marked[c] = true
	}
	return marked
}()

func (r *arrayReader) store(text []byte, quoted bool) error {
	mark := r.m.Mark()
	r.m.Grow(len(text))

	s := string(text)
	if !quoted && strings.EqualFold(s, "null") {
		r.m.Release(mark)
		r.elems = meter.Append(r.m, r.elems, Null())
		return nil
	}

	if !quoted && s == "" {
		return r.malformed(`Unexpected "` + string(r.peek()) + `" character.`)
	}

	v, err := r.parse(s)
	if err != nil {
		return err
	}

	r.m.Tick(v.Size())
	if kept := heapSize(v); kept < len(s) && v.Text() == "" { // The element does not point into s.
		r.m.Release(mark + kept)
	} else {
		r.m.Grow(max(0, kept-len(s)))
	}

	r.elems = meter.Append(r.m, r.elems, v)
	return nil
}
