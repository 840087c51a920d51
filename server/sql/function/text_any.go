package function

import (
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
)

// These functions accept values of any type, and use their text representation.
func init() {
	registerAnySize(map[string]Func{
		"sql:textanycat/2": func(s Session, c *Call, a []Value) (Value, error) {
			return pgtypes.NewText(s.Meter().Join(a[0].Text(), castText(s, c, a, 1))), nil
		},
		"sql:anytextcat/2": func(s Session, c *Call, a []Value) (Value, error) {
			return pgtypes.NewText(s.Meter().Join(castText(s, c, a, 0), a[1].Text())), nil
		},
		"sql:quote_literal/1": func(s Session, c *Call, a []Value) (Value, error) {
			return pgtypes.NewText(scalar.QuoteLiteral(s.Meter(), castText(s, c, a, 0))), nil
		},
		"sql:quote_nullable/1": func(s Session, c *Call, a []Value) (Value, error) {
			if a[0].IsNull() {
				return pgtypes.NewText("NULL"), nil
			}
			return pgtypes.NewText(scalar.QuoteLiteral(s.Meter(), castText(s, c, a, 0))), nil
		},
		"sql:bit_length/1": func(_ Session, c *Call, a []Value) (Value, error) {
			if c.Fn.Args[0] == pgtypes.Bit {
				return pgtypes.NewInt(int64(len(a[0].Text()))), nil
			}
			return pgtypes.NewInt(8 * int64(len(a[0].Text()))), nil
		},
		"text_concat": func(s Session, c *Call, a []Value) (Value, error) {
			return concatWith(s.Meter(), "", anyTexts(s, c, a, 0))
		},
		"text_concat_ws": concatWS,
		"text_format":    textFormat,
		"text_format_nv": textFormat,
		"pg_num_nulls": func(_ Session, c *Call, a []Value) (Value, error) {
			return countNulls(c, a, true), nil
		},
		"pg_num_nonnulls": func(_ Session, c *Call, a []Value) (Value, error) {
			return countNulls(c, a, false), nil
		},
		"pg_client_encoding":  clientEncoding,
		"getdatabaseencoding": constantName("UTF8"),
	})
}

func constantName(s string) Func {
	return func(Session, *Call, []Value) (Value, error) { return pgtypes.NewText(s), nil }
}

func argText(s Session, c *Call, a []Value, i int) string { return textOf(s, c.Args[i], a[i]) }

// textOf returns the output of a value, and counts it if it is a new string.
func textOf(s Session, typ pgtypes.OID, v Value) string {
	text := s.Style().TextOf(typ, v)
	m := s.Meter()
	m.Tick(meter.Step + len(text))
	if len(text) != len(v.Text()) {
		m.Grow(len(text))
	}
	return text
}

// castText is x::text, which differs from the output of some types.
func castText(s Session, c *Call, a []Value, i int) string {
	switch c.Args[i] {
	case pgtypes.Bool:
		if a[i].Bool() {
			return "true"
		}
		return "false"
	case pgtypes.BPChar:
		return s.Meter().TrimPadding(a[i].Text())
	case pgtypes.Inet:
		return pgtypes.NewInet(pgtypes.Cidr, a[i].Inet()).Text()
	}

	return argText(s, c, a, i)
}

// anyText is an argument of a VARIADIC "any" function.
type anyText struct {
	text string
	null bool
	typ  pgtypes.OID
}

// anyTexts returns the arguments from the i-th on, or the elements of a VARIADIC array.
func anyTexts(s Session, c *Call, a []Value, i int) []anyText {
	var out []anyText
	if c.Variadic {
		if a[i].IsNull() {
			return nil
		}
		arr := a[i].Array()
		for _, v := range arr.Elems {
			out = meter.Append(s.Meter(), out, anyText{textOf(s, arr.Elem, v), v.IsNull(), arr.Elem})
		}
		return out
	}

	for ; i < len(a); i++ {
		// Booleans appear as t and f here, unlike in a cast to text.
		out = append(out, anyText{argText(s, c, a, i), a[i].IsNull(), c.Args[i]})
	}

	return out
}

func concatWith(m *meter.Meter, sep string, parts []anyText) (Value, error) {
	var b []byte
	first := true
	for _, p := range parts {
		if p.null {
			continue
		}
		if !first {
			b = m.Write(b, sep)
		}
		first = false
		b = m.Write(b, p.text)
	}

	return pgtypes.NewText(meter.String(b)), nil
}

func concatWS(s Session, c *Call, a []Value) (Value, error) {
	if a[0].IsNull() || (c.Variadic && a[1].IsNull()) {
		return Value{}, nil
	}
	return concatWith(s.Meter(), a[0].Text(), anyTexts(s, c, a, 1))
}

func countNulls(c *Call, a []Value, nulls bool) Value {
	if c.Variadic && a[0].IsNull() {
		return Value{}
	}
	if c.Variadic {
		a = a[0].Array().Elems
	}

	n := int64(0)
	for _, v := range a {
		if v.IsNull() == nulls {
			n++
		}
	}

	return pgtypes.NewInt(n)
}

// formatter implements format(), whose specifiers have the form %[position$][flags][width]type.
type formatter struct {
	spec string
	at   int
	args []anyText
	next int
	out  []byte
	m    *meter.Meter

	quoteAll bool // The value of quote_all_identifiers.
}

func textFormat(s Session, c *Call, a []Value) (Value, error) {
	if a[0].IsNull() {
		return Value{}, nil
	}

	f := &formatter{spec: a[0].Text(), m: s.Meter(), quoteAll: quotesAll(s)}
	if len(a) > 1 {
		f.args = anyTexts(s, c, a, 1)
	}

	for f.at < len(f.spec) {
		i := f.m.Index(f.spec[f.at:], "%")
		if i < 0 {
			f.out = f.m.Write(f.out, f.spec[f.at:])
			break
		}

		f.out = f.m.Write(f.out, f.spec[f.at:f.at+i])
		f.at += i + 1
		if err := f.directive(); err != nil {
			return Value{}, err
		}
	}

	return pgtypes.NewText(meter.String(f.out)), nil
}

var unterminated = sqlstate.New(sqlstate.InvalidParameterValue, "unterminated format() type specifier").
	WithHint(`For a single "%%" use "%%%%".`)

// directive parses and renders one specifier. f.at must point just after the percent sign.
func (f *formatter) directive() error {
	if f.at >= len(f.spec) {
		return unterminated
	}

	if f.spec[f.at] == '%' {
		f.out = f.m.Write(f.out, "%")
		f.at++
		return nil
	}

	arg := -1
	left := false
	width := 0
	start := f.at
	if n, ok, err := f.number(); err != nil {
		return err
	} else if ok && f.peek() == '$' {
		f.at++
		if n == 0 {
			return sqlstate.New(sqlstate.InvalidParameterValue,
				"format specifies argument 0, but arguments are numbered from 1")
		}
		arg = n - 1
	} else {
		f.at = start
	}

	for f.peek() == '-' {
		left = true
		f.at++
	}

	if f.peek() == '*' {
		f.at++
		w, err := f.starWidth()
		if err != nil {
			return err
		}

		width = w
		if w < 0 {
			left = true
			width = -w
		}
	} else if n, ok, err := f.number(); err != nil {
		return err
	} else if ok {
		width = n
	}

	if f.at >= len(f.spec) {
		return unterminated
	}

	kind, size := utf8.DecodeRuneInString(f.spec[f.at:])
	f.at += size
	if kind != 's' && kind != 'I' && kind != 'L' {
		return sqlstate.Errorf(sqlstate.InvalidParameterValue, `unrecognized format() type specifier "%c"`, kind).
			WithHint(`For a single "%%" use "%%%%".`)
	}

	v, err := f.argument(arg)
	if err != nil {
		return err
	}

	return f.render(kind, v, width, left)
}

func (f *formatter) peek() byte {
	f.m.Tick(4)
	if f.at < len(f.spec) {
		return f.spec[f.at]
	}
	return 0
}

func (f *formatter) number() (int, bool, error) {
	n := 0
	start := f.at
	for c := f.peek(); c >= '0' && c <= '9'; c = f.peek() {
		n = n*10 + int(c-'0')
		if n > 1<<31-1 {
			return 0, false, sqlstate.New(sqlstate.NumericValueOutOfRange, "number is out of range")
		}
		f.at++
	}

	return n, f.at > start, nil
}

// starWidth takes the width from an argument.
func (f *formatter) starWidth() (int, error) {
	arg := -1
	if n, ok, err := f.number(); err != nil {
		return 0, err
	} else if ok {
		if f.peek() != '$' {
			return 0, sqlstate.New(sqlstate.InvalidParameterValue, `width argument position must be ended by "$"`)
		}
		f.at++
		arg = n - 1
	}

	v, err := f.argument(arg)
	if err != nil || v.null {
		return 0, err
	}

	f.m.Tick(len(v.text))
	n, err := pgtypes.ParseText(pgtypes.Int4, v.text)
	return int(n.Int()), err
}

func (f *formatter) argument(i int) (anyText, error) {
	if i < 0 {
		i = f.next
	}

	f.next = i + 1
	if i >= len(f.args) {
		return anyText{}, sqlstate.New(sqlstate.InvalidParameterValue, "too few arguments for format()")
	}

	return f.args[i], nil
}

func (f *formatter) render(kind rune, v anyText, width int, left bool) error {
	s := v.text
	switch {
	case v.null && kind == 'I':
		return sqlstate.New(sqlstate.NullValueNotAllowed, "null values cannot be formatted as an SQL identifier")
	case v.null && kind == 'L':
		s = "NULL"
	case v.null:
		s = ""
	case kind == 'I':
		s = scalar.QuoteIdent(f.m, s, f.quoteAll)
	case kind == 'L':
		s = scalar.QuoteLiteral(f.m, s)
	}

	pad := width - f.m.RuneCount(s)
	if pad > 1<<28 {
		return sqlstate.New(sqlstate.ProgramLimitExceeded, "requested length too large")
	}
	if pad > 0 && !left {
		f.out = f.m.Repeat(f.out, " ", pad)
	}

	f.out = f.m.Write(f.out, s)
	if pad > 0 && left {
		f.out = f.m.Repeat(f.out, " ", pad)
	}

	return nil
}
