package sqlscript

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

func TestScanner(t *testing.T) {
	for _, c := range []struct {
		script string
		want   []string // Each statement as "line:SQL|command|COPY data".
	}{
		{"a; b", []string{"1:a;||", "1:b||"}},
		{"-- x;\n/* y; /* z; */ ; */\n a -- ';\n;\n-- end", []string{"3:a -- ';\n;||"}},
		{`a 'b;''c\'; "d;""" (e;f);`, []string{`1:a 'b;''c\';||`, `1:"d;""" (e;f);||`}},
		{`e'\';''\';'; date'\'; b`, []string{`1:e'\';''\';';||`, `1:date'\';||`, "1:b||"}},
		{"$é$ $$; \n\\q $é$; a$b$; $1;", []string{"1:$é$ $$; \n\\q $é$;||", "2:a$b$;||", "2:$1;||"}},
		{"begin; end;", []string{"1:begin;||", "1:end;||"}},
		{"CREATE OR REPLACE FUNCTION f() BEGIN ATOMIC select case a end; b; END; c",
			[]string{"1:CREATE OR REPLACE FUNCTION f() BEGIN ATOMIC select case a end; b; END;||", "1:c||"}},
		{"COPY t (a) FROM stdin;\r\n';\r\n\\N\r\n\\.\r\nb",
			[]string{"1:COPY t (a) FROM stdin;||';\r\n\\N\r\n", "5:b||"}},
		{"copy t from stdin; b;\n1", []string{"1:copy t from stdin;||1", "2:b;||"}},
		{"copy (select from stdin) to stdout;\nb", []string{"1:copy (select from stdin) to stdout;||", "2:b||"}},
		{"-- x\ra;\r\\echo b\r-- y\rc -- z\r;\r", []string{"1:a;||", `0:|\echo b|`, "1:c -- z\r;||"}},
		{"copy t from stdin;\n1\r2\r\\.\r", []string{"1:copy t from stdin;||1\r2\r"}},
		{"copy t from stdin;\n1\r\\.\r\nb", []string{"1:copy t from stdin;||1\r", "3:b||"}},
		{"a;\n-- x\f", []string{"1:a;||"}},
		{"a; -- x\u2028\u2028 -- y\u2028", []string{"1:a;||"}},
		{"\ufeff-- x\r\na;", []string{"2:a;||"}},
		{"a \\gexec\n\\c d\n", []string{`1:a |\gexec|`, `0:|\c d|`}},
	} {
		var got []string
		for s := newScanner(strings.NewReader(c.script)); ; {
			st, err := s.next()
			if err == io.EOF {
				break
			}

			var rows []byte
			if err == nil && st.copyIn {
				rows, err = io.ReadAll(&copyData{script: s})
			}
			if err != nil {
				t.Fatalf("%q: %v", c.script, err)
			}
			if st.sql == "" {
				st.line = 0
			}

			got = append(got, fmt.Sprintf("%d:%s|%s|%s", st.line, st.sql, st.command, rows))
		}

		if !slices.Equal(got, c.want) {
			t.Errorf("%q:\n got %q\nwant %q", c.script, got, c.want)
		}
	}
}

func TestScannerRejects(t *testing.T) {
	for _, script := range []string{"/* a;", "a\x00;\x00", "\xff\xfea\x00;", "PGDMP\x01",
		"-- x\u2028a;", "-- x\f-- y\f\f a", "copy t from stdin;\r1\r\\.\ra;"} {
		if _, err := newScanner(strings.NewReader(script)).next(); err == nil || err == io.EOF {
			t.Errorf("%q: got %v, want an error", script, err)
		}
	}
}

// TestUTF16 checks that UTF-16 is read like UTF-8, unless the server would take the result for another encoding.
func TestUTF16(t *testing.T) {
	wide := func(script string) io.Reader {
		b, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+script)))
		return bytes.NewReader(b)
	}

	const script = "SET client_encoding = 'UTF8';\r\nselect 'für';\r\ncopy t from stdin;\r\n😀\r\n"
	plain, _ := readAll(strings.NewReader(script))
	if got, err := readAll(wide(script)); got != plain || err != io.EOF {
		t.Errorf("got %q and %v, want %q", got, err, plain)
	}

	for script, want := range map[string]error{"select 'a';": nil, "select 'für';": errConverted} {
		for _, space := range []string{" ", "\n"} {
			s := newScanner(wide("set client_encoding to latin1;" + space + script))
			_, err := s.next()
			s.otherEncoding = err == nil
			if _, err := s.next(); err != want {
				t.Errorf("%q in another client_encoding: got %v, want %v", space+script, err, want)
			}
		}
	}

	const latin1 = "set client_encoding to latin1;select 'f\xfcr';"
	if got, err := readAll(strings.NewReader(latin1)); got != latin1 || err != io.EOF {
		t.Errorf("got %q and %v, want the bytes of the script", got, err)
	}
}

// readAll returns the statements and rows of a script, and the error that ends them.
func readAll(r io.Reader) (text string, err error) {
	for s := newScanner(r); err == nil; {
		var st statement
		var rows []byte
		if st, err = s.next(); st.copyIn {
			rows, err = io.ReadAll(&copyData{script: s})
		}
		text += st.sql + string(rows)
	}

	return text, err
}

func TestHiddenStatementsAreRejected(t *testing.T) {
	if _, err := io.ReadAll(&copyData{script: newScanner(strings.NewReader("1\r\\.\ra;\r"))}); err != errLineEnds {
		t.Errorf("statement after the rows of a COPY: got %v, want %v", err, errLineEnds)
	}

	for _, text := range []string{`\echo x \\ a;`, `\restrict x \i file`, "\\echo x\na;"} {
		if err := (&Session{Output: io.Discard}).RunCommand(t.Context(), text, strings.NewReader("")); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func TestInvisibleCharactersInNames(t *testing.T) {
	for script, warns := range map[string]bool{
		"create sequence orders\u200b;":                        true,
		"create sequence orders\u00a0;":                        true,
		"create table t (\u00a0id int);":                       true,
		"\ufeffcreate sequence café;\r\n":                      false,
		"create sequence \"a\u00a0b\";":                        false,
		"select /*\u00a0*/ 'a\u00a0b', $$\u200b$$ --\u00a0\n;": false,
	} {
		if st, err := newScanner(strings.NewReader(script)).next(); err != nil || (st.warning != nil) != warns {
			t.Errorf("%q: got warning %v and error %v, want a warning: %t", script, st.warning, err, warns)
		}
	}
}

func TestInvisibleCharactersInEndMarker(t *testing.T) {
	for rows, want := range map[string]string{
		"1\n\\. \na;\n": "line 2 is not the end marker of the COPY, because it ends with a space",
		"1\n\\.\u00a0":  "ends with a no-break space",
		"\t\\.\r\n":     "begins with a tab",
		"1\n\\\\. \n":   "truncated",
	} {
		_, err := io.ReadAll(&copyData{script: newScanner(strings.NewReader(rows)), strict: true})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", rows, err, want)
		}
	}

	// In CSV, such a line is a valid row, and the rows end at a later marker.
	for rows, warns := range map[string]bool{"\\. \na;\n\\.\n": true, "1 \r\n\\.\r\n": false} {
		d := &copyData{script: newScanner(strings.NewReader(rows)), strict: true}
		if _, err := io.ReadAll(d); err != nil || (d.warning != nil) != warns {
			t.Errorf("%q: got warning %v and error %v, want a warning: %t", rows, d.warning, err, warns)
		}
	}
}
