package charset

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"seqd/protocol/sqlstate"
)

// checksum returns a checksum of both mapping tables, covering the Basic Multilingual Plane.
func checksum(e *Encoding, t *tables) string {
	h := sha256.New()
	for _, code := range e.candidates() {
		if r, ok := t.toRune[code]; ok {
			fmt.Fprintf(h, "%x>%x ", code, r)
		}
	}

	for r := rune(0x80); r <= 0xffff; r++ {
		if code, ok := t.fromRune[r]; ok {
			fmt.Fprintf(h, "%x<%x ", code, r)
		}
	}

	return fmt.Sprintf("%x", h.Sum(nil)[:8])
}

// TestEveryCharacter compares every character mapping of every encoding with PostgreSQL's.
func TestEveryCharacter(t *testing.T) {
	recorded, err := os.ReadFile("testdata/checksums.txt")
	if err != nil {
		t.Fatal(err)
	}

	for line := range strings.Lines(string(recorded)) {
		name, want, _ := strings.Cut(strings.TrimSpace(line), " ")
		e := Find(name)
		own := e.tables()
		have := &tables{toRune: map[uint32]rune{}, fromRune: map[rune]uint32{}}
		for _, code := range e.candidates() {
			if r, ok := own.decode(e, bytesOf(code)); ok {
				have.toRune[code] = r
			}
		}

		for r := rune(0x80); r <= 0xffff; r++ {
			if r >= 0xd800 && r < 0xe000 {
				continue
			}
			if b, ok := own.encode(e, nil, r); ok {
				have.fromRune[r] = codeOf(b)
			}
		}

		if got := checksum(e, have); got != want {
			t.Errorf("%s: checksum %s, PostgreSQL's is %s", name, got, want)
		}
	}
}

func TestConvert(t *testing.T) {
	const invalid, untranslatable = sqlstate.CharacterNotInRepertoire, sqlstate.UntranslatableCharacter
	for _, c := range []struct {
		encoding, bytes, text string
		code                  sqlstate.Code
		message               string
	}{
		{"latin1", "M\xfcller", "Müller", "", ""},
		{"windows-1252", "\x80", "€", "", ""},
		{"windows-1252", "a\x81", "", untranslatable,
			`character with byte sequence 0x81 in encoding "WIN1252" has no equivalent in encoding "UTF8"`},
		{"sjis", "\x83\x5c", "ソ", "", ""},
		{"sjis", "a\x83", "", invalid, `invalid byte sequence for encoding "SJIS": 0x83`},
		{"gb18030", "\x94\x39\xda\x33", "💩", "", ""},
		{"euc_jp", "\x8f\xa2\x41", "", invalid, `invalid byte sequence for encoding "EUC_JP": 0x8f 0xa2 0x41`},
		{"latin2", "a\x00", "", invalid, `invalid byte sequence for encoding "LATIN2": 0x00`},
		{"utf8", "\xfc", "", invalid, `invalid byte sequence for encoding "UTF8": 0xfc`},
	} {
		e := Find(c.encoding)
		text, err := e.Decode(nil, []byte(c.bytes))
		if err != nil {
			var got *sqlstate.Error
			if !errors.As(err, &got) || got.Code != c.code || got.Message != c.message {
				t.Errorf("%s %q: %v, want %s", c.encoding, c.bytes, err, c.message)
			}
			continue
		}

		if back, err := e.Encode(nil, text); string(text) != c.text || string(back) != c.bytes || err != nil {
			t.Errorf("%s %q: %q and back %q, %v, want %q", c.encoding, c.bytes, text, back, err, c.text)
		}
	}

	if _, err := Find("latin1").EncodeString("3 €"); sqlstate.CodeOf(err) != untranslatable ||
		sqlstate.From(err).Message !=
			`character with byte sequence 0xe2 0x82 0xac in encoding "UTF8" has no equivalent in encoding "LATIN1"` {
		t.Error(err)
	}
}

// TestInvalidUTF8 checks the byte sequences shown in errors. The expected values were recorded from PostgreSQL 15,
// with each input at the end of the text.
func TestInvalidUTF8(t *testing.T) {
	for in, want := range map[string]string{
		"a\xc3(":               "0xc3 0x28",
		"é\xe2(\xa1":           "0xe2 0x28 0xa1",
		"\xe2\x82":             "0xe2 0x82",
		"\xf0\x9f\x98'":        "0xf0 0x9f 0x98 0x27",
		"\xed\xa0\x80":         "0xed 0xa0 0x80",
		"\xf4\x90\x80\x80":     "0xf4 0x90 0x80 0x80",
		"\xc0\x80":             "0xc0 0x80",
		"\xf8\x88\x80\x80\x80": "0xf8",
		"\x80":                 "0x80",
		"\xe2":                 "0xe2",
	} {
		e := InvalidUTF8([]byte(in))
		if sqlstate.CodeOf(e) != sqlstate.CharacterNotInRepertoire ||
			sqlstate.From(e).Message != `invalid byte sequence for encoding "UTF8": `+want {
			t.Errorf("%q: %v, want %s", in, e, want)
		}
	}

	if e := InvalidUTF8([]byte("aé€😀\uFFFD")); e != nil {
		t.Errorf("valid text: %v", e)
	}
}
