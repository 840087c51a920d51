package pgtypes

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

// FuzzParseText checks that no input causes a panic, and that a parsed value survives a round trip through the text and
// binary formats.
func FuzzParseText(f *testing.F) {
	for _, s := range []string{"1", "-12.50e3", "{1,2,{3}}", "[0:1]={a,\"b c\"}", "2024-01-15 10:20:30.5+02",
		"1 year -2 mons 3 days 04:05:06.7", `\x6162`, "NaN", "t", "P1Y2DT3H", "0x1p4"} {
		for _, typ := range []OID{Int8, Numeric, Int4Array, TextArray, Timestamptz, Interval, Bytea, Float8, Bool} {
			f.Add(typ, s)
		}
	}

	for typ, s := range map[OID]string{
		Money: "($1,000.005)", macaddr: "0800.2b01.0203", macaddr8: "08-00-2b-01-02-03", point: "1.0, 2",
		lseg: "1,2,3,4", Box: "((1,4),(3,2))", path: "[(1,2),(nan,1e9)]", polygon: "(0,0),(1,1)", line: "(1,2),(3,5)",
		circle: "((1,2),3)", tsvector: `b:2a,1 'it''s' a\ b`, tsquery: "!(a:*b | c) <2> (d <-> e) & f",
		jsonpath: `strict $.a[1 to last] ? (@.b like_regex "^x" flag "i" && -@ * (2 + 1) > $v).**{2}.size()`,
		XML:      `<?xml version="1.1"?><!DOCTYPE a><a b="&#65;"><![CDATA[<]]><?p q?><!-- c --></a>`,
	} {
		f.Add(typ, s)
	}

	f.Fuzz(func(t *testing.T, typ OID, s string) {
		if len(s) > 500 {
			return
		}

		v, err := ParseText(typ, s)
		if err != nil || v.IsNull() {
			return
		}

		text := TextOf(typ, v)
		again, err := ParseText(typ, text)
		if errors.Is(err, ErrUnsupportedInput) && strings.Count(text, "(")+strings.Count(text, "!") > maxNegations {
			return // The output can be nested more deeply than the input.
		}
		if err != nil {
			t.Fatalf("%s: %q came out as %q, which is not read: %v", Format(typ), s, text, err)
		}
		// As in PostgreSQL, each output of xml removes one newline from the beginning.
		if back := TextOf(typ, again); back != text && typ != XML && ElemOf(typ) != XML {
			t.Fatalf("%s: %q came out as %q, then as %q", Format(typ), s, text, back)
		}

		ordered := IncomparableIn(typ, v) == 0
		if ordered && (Compare(typ, v, v) != 0 || !bytes.Equal(AppendKey(nil, typ, v), AppendKey(nil, typ, again))) {
			t.Fatalf("%s: %q is not equal to itself", Format(typ), s)
		}

		if b, err := Default.AppendBinary(nil, nil, typ, v); err == nil {
			if _, err := ParseBinary(typ, b); err != nil && bytes.IndexByte([]byte(s), 0) < 0 && isUTF8Type(typ, s) {
				t.Fatalf("%s: %q in binary is %x, which is not read: %v", Format(typ), s, b, err)
			}
		}
	})
}

// isUTF8Type reports whether the text could have come from a client at all.
func isUTF8Type(_ OID, s string) bool {
	_, err := validText(nil, nil, []byte(s))
	return err == nil
}

// FuzzParseBinary checks that no input causes a panic, and that every parsed value can be formatted.
func FuzzParseBinary(f *testing.F) {
	for _, typ := range []OID{
		Int8, Numeric, Int4Array, TextArray, Timestamptz, Interval, Text, Float8, Bool, Regclass,
	} {
		for _, s := range []string{"1", "{1,2}", "2024-01-15"} {
			if v, err := ParseText(typ, s); err == nil {
				if b, err := Default.AppendBinary(nil, nil, typ, v); err == nil {
					f.Add(typ, b)
				}
			}
		}
	}

	f.Fuzz(func(t *testing.T, typ OID, b []byte) {
		v, err := ParseBinary(typ, b)
		if err != nil || v.IsNull() {
			return
		}

		_ = TextOf(typ, v)
		if _, err := Default.AppendBinary(nil, nil, typ, v); err != nil {
			t.Fatalf("%s: %x is read and not written: %v", Format(typ), b, err)
		}
		if Compare(typ, v, v) != 0 {
			t.Fatalf("%s: %x is not equal to itself", Format(typ), b)
		}
	})
}

func TestIntegersAllocateNothing(t *testing.T) {
	buf := make([]byte, 0, 64)
	v := NewInt(-1234567890123)
	if n := testing.AllocsPerRun(100, func() { buf = AppendText(buf[:0], Int8, v) }); n != 0 {
		t.Errorf("%v allocations for the text of an integer", n)
	}

	if n := testing.AllocsPerRun(100, func() {
		if _, err := ParseText(Int8, "-1234567890123"); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("%v allocations to read an integer", n)
	}
}
