package copyformat

import (
	"bytes"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// The tests in cmd/e2e/copyfiles compare this package with PostgreSQL.

// parts is a Source that returns its data in parts of a fixed size. If endless is true, it repeats the last part.
type parts struct {
	data     []byte
	size     int
	endless  bool
	reserved int
}

func (p *parts) Receive() ([]byte, error) {
	if len(p.data) == 0 {
		return nil, io.EOF
	}

	part := p.data[:min(p.size, len(p.data))]
	if !p.endless || len(part) < len(p.data) {
		p.data = p.data[len(part):]
	}

	return part, nil
}

func (p *parts) Reserve(bytes int) error {
	p.reserved += bytes
	return nil
}

// formats lists the options that the fuzzer uses, as pairs of a name and a value.
var formats = [][]string{
	{"format", "text"},
	{"format", "csv"},
	{"format", "binary"},
	{"format", "csv", "escape", `\`, "quote", "'", "null", "N", "header", "match"},
	{"format", "text", "encoding", "SJIS", "delimiter", "|"},
	{"format", "csv", "encoding", "BIG5", "delimiter", "|", "escape", `\`, "header", "on"},
	{"format", "text", "encoding", "LATIN1", "header", "on"},
}

func twoColumns(t testing.TB, format []string) *Options {
	c := &parser.CopyStmt{From: true}
	for i := 0; i < len(format); i += 2 {
		c.Options = append(c.Options, parser.CopyOption{Name: format[i], Text: format[i+1], Given: true})
	}

	o, err := ParseOptions(c, nil)
	if err == nil {
		err = o.SetColumns([]string{"a", "b"}, []string{"a", "b"}, "t")
	}
	if err != nil {
		t.Fatal(err)
	}

	return o
}

// readAll returns the fields of all rows. An error includes its context.
func readAll(o *Options, source Source) (fields []Field, err error) {
	r := NewReader(o, source)
	err = r.Start()
	for more := true; more && err == nil; {
		more, err = r.Next()
		for i := 0; more && err == nil && i < len(o.columns); i++ {
			var f Field
			f, err = r.Field(i)
			fields = append(fields, Field{Data: append([]byte{}, f.Data...), Null: f.Null})
		}
	}

	if err != nil {
		err = fmt.Errorf("%w (%s)", err, r.Context("t"))
	}

	return fields, err
}

func writeAll(o *Options, fields []Field) ([]byte, error) {
	var data []byte
	w := NewWriter(o, func(row []byte) { data = append(data, row...) })
	if err := w.Start(); err != nil {
		return nil, err
	}

	for i, f := range fields {
		if f.Null {
			w.Null()
		} else if err := w.Field(f.Data); err != nil {
			return nil, err
		}
		if i%len(o.columns) == len(o.columns)-1 {
			w.EndRow()
		}
	}

	w.Finish()
	return data, nil
}

// FuzzRead checks that the result does not depend on how the data is split, that fields and errors are valid
// UTF-8, and that rows are unchanged after they are written and read again.
func FuzzRead(f *testing.F) {
	for format := range formats {
		for _, data := range []string{
			"a\tb\n\\N\t\\x41\\101\\\n\n\\.\n",
			"a,b\r\n\"1\r\n\"\"\",\r\n\\.\r\n",
			"a,b\r'\\'',N\r",
			"a|b\n\x83\x5c|\xa5\x5c\n",
			"é\t\xf0\x9f",
			signature + "\x00\x00\x00\x00\x00\x00\x00\x01x\x00\x02\x00\x00\x00\x01a\xff\xff\xff\xff\xff\xff",
		} {
			f.Add(uint8(format), uint8(0), []byte(data))
		}
	}

	f.Fuzz(func(t *testing.T, format, size uint8, data []byte) {
		o := twoColumns(t, formats[int(format)%len(formats)])
		fields, err := readAll(o, &parts{data: data, size: len(data)})

		split, splitErr := readAll(o, &parts{data: data, size: 1 + int(size%8)})
		if !reflect.DeepEqual(fields, split) || fmt.Sprint(err) != fmt.Sprint(splitErr) {
			t.Fatalf("in one part: %v, %v\nin several parts: %v, %v", fields, err, split, splitErr)
		}

		if err != nil {
			if !utf8.ValidString(err.Error()) || strings.Contains(err.Error(), "\x00") {
				t.Fatalf("the error is not valid text: %q", err)
			}
			return
		}

		ambiguous := false // SJIS has no separate codes for the yen sign and the overline.
		for _, f := range fields {
			if !o.Binary && charset.InvalidUTF8(f.Data) != nil {
				t.Fatalf("a field is not valid text: %q", f.Data)
			}
			ambiguous = ambiguous || bytes.ContainsAny(f.Data, "¥‾")
		}

		written, err := writeAll(o, fields)
		// Escape sequences can produce any character.
		if ambiguous || sqlstate.CodeOf(err) == sqlstate.UntranslatableCharacter {
			return
		}

		again, err := readAll(o, &parts{data: written, size: len(written)})
		if err != nil || !reflect.DeepEqual(fields, again) {
			t.Fatalf("%v was written as %q and read as %v, %v", fields, written, again, err)
		}
	})
}

func TestEndlessRowIsRejected(t *testing.T) {
	start := signature + strings.Repeat("\x00", 8) + "\x00\x02\x30\x00\x00\x00"
	source := &parts{
		data:    append([]byte(start), make([]byte, 2*chunkSize-len(start))...),
		size:    chunkSize,
		endless: true,
	}
	_, err := readAll(twoColumns(t, []string{"format", "binary"}), source)
	if sqlstate.CodeOf(err) != sqlstate.ProgramLimitExceeded || source.reserved < MaxLength {
		t.Errorf("got %v after %d bytes were reserved", err, source.reserved)
	}
}

func TestMemoryDependsOnlyOnLineLength(t *testing.T) {
	o := twoColumns(t, nil)
	data := strings.Repeat("a\tb\n", 200_000) + strings.Repeat("\t", 10_000)
	r := NewReader(o, &parts{data: []byte(data), size: len(data)})
	var err error
	for more := true; more; {
		more, err = r.Next()
	}

	if sqlstate.CodeOf(err) != sqlstate.BadCopyFileFormat || cap(r.in.buf) > 3*chunkSize || cap(r.fields) > 4 {
		t.Errorf("got %v with a buffer of %d bytes and %d fields", err, cap(r.in.buf), cap(r.fields))
	}
}

func TestUnread(t *testing.T) {
	rest := strings.Repeat("é\tb\n", chunkSize)
	r := NewReader(twoColumns(t, nil), &parts{data: []byte("a\tb\n" + rest), size: MaxLength})
	if more, err := r.Next(); !more || string(r.Unread()) != rest {
		t.Errorf("got %v and %d unread bytes, want %d", err, len(r.Unread()), len(rest))
	}
}
