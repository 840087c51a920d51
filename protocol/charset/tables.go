package charset

import (
	_ "embed"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// tables maps the non-ASCII characters of an encoding to and from Unicode. A character is identified by its code,
// which is its bytes interpreted as a big-endian integer.
type tables struct {
	toRune   map[uint32]rune
	fromRune map[rune]uint32
}

// makeTables builds an encoding's conversion tables. It decodes every possible character with golang.org/x/text,
// and then corrects the mappings in which PostgreSQL differs.
func makeTables(e *Encoding, differences []difference) *tables {
	t := &tables{toRune: map[uint32]rune{}, fromRune: map[rune]uint32{}}
	candidates := e.candidates()
	decoder := e.text.NewDecoder()
	for _, code := range candidates {
		if text, err := decoder.Bytes(bytesOf(code)); err == nil {
			if r, size := utf8.DecodeRune(text); r != utf8.RuneError && size == len(text) {
				t.toRune[code] = r
			}
		}
	}

	t.correct(differences, candidates)

	// If several byte sequences decode to the same Unicode character, the last one is used to encode it.
	for _, code := range candidates {
		if r, ok := t.toRune[code]; ok {
			t.fromRune[r] = code
		}
	}

	for _, d := range differences {
		if d.backOnly {
			t.fromRune[d.char] = d.from
		}
	}

	return t
}

// candidates returns every valid non-ASCII code of up to three bytes. The four-byte codes of GB18030 are not stored
// in the tables; x/text converts them on demand.
func (e *Encoding) candidates() (codes []uint32) {
	try := func(b ...byte) {
		if e.length(b) == len(b) {
			codes = append(codes, codeOf(b))
		}
	}
	for i := 0x80; i <= 0xff; i++ {
		try(byte(i))
	}

	if e.MaxLength == 1 {
		return codes
	}

	for i := 0x80; i <= 0xff; i++ {
		for j := 0x40; j <= 0xff; j++ {
			try(byte(i), byte(j))
		}
	}

	if e.Name == "EUC_JP" {
		for i := 0xa1; i <= 0xfe; i++ {
			for j := 0xa1; j <= 0xfe; j++ {
				try(0x8f, byte(i), byte(j))
			}
		}
	}

	return codes
}

func codeOf(char []byte) (code uint32) {
	for _, c := range char {
		code = code<<8 | uint32(c)
	}
	return code
}

func bytesOf(code uint32) []byte { return appendCode(nil, code) }

func appendCode(dst []byte, code uint32) []byte {
	for shift := 24; shift >= 0; shift -= 8 {
		if code>>shift != 0 {
			dst = append(dst, byte(code>>shift))
		}
	}
	return dst
}

// decode returns the Unicode character for the bytes in char, and reports whether there is one.
func (t *tables) decode(e *Encoding, char []byte) (rune, bool) {
	if len(char) < 4 {
		r, ok := t.toRune[codeOf(char)]
		return r, ok
	}

	text, err := e.text.NewDecoder().Bytes(char)
	r, _ := utf8.DecodeRune(text)
	return r, err == nil && r != utf8.RuneError
}

// encode appends the encoding of r to dst, and reports whether e can represent r.
func (t *tables) encode(e *Encoding, dst []byte, r rune) ([]byte, bool) {
	if code, ok := t.fromRune[r]; ok {
		return appendCode(dst, code), true
	}
	if e.Name != "GB18030" {
		return dst, false
	}

	b, err := e.text.NewEncoder().Bytes(utf8.AppendRune(nil, r))
	return append(dst, b...), err == nil && len(b) == 4
}

// differencesText lists the mappings in which PostgreSQL differs from x/text. It was recorded from PostgreSQL, and
// has three kinds of lines:
//
//	SJIS 8160-8162 301c    the codes map to consecutive characters starting at U+301C
//	SJIS 8160-8162 -       the codes map to no character
//	SJIS 2225 < 8161       U+2225 is encoded as 8161, whatever 8161 decodes to
//
//go:embed differences.txt
var differencesText string

type difference struct {
	from, to uint32 // inclusive range of codes
	char     rune   // the character for the first code; negative if the codes are unmapped
	backOnly bool
}

func differencesOf(name string) (list []difference) {
	hex := func(s string) uint32 {
		n, err := strconv.ParseUint(s, 16, 32)
		if err != nil {
			panic(err) // cannot happen, because the file is embedded
		}
		return uint32(n)
	}

	for line := range strings.Lines(differencesText) {
		f := strings.Fields(line)
		switch {
		case f[0] != name:
		case f[2] == "<":
			list = append(list, difference{char: rune(hex(f[1])), from: hex(f[3]), backOnly: true})
		default:
			first, last, _ := strings.Cut(f[1], "-")
			d := difference{from: hex(first), to: hex(last), char: -1}
			if f[2] != "-" {
				d.char = rune(hex(f[2]))
			}
			list = append(list, d)
		}
	}

	return list
}

// correct changes the decoding table where PostgreSQL differs from golang.org/x/text. If a difference covers a
// range of codes, the valid codes in the range map to consecutive Unicode characters. Invalid codes are skipped.
func (t *tables) correct(differences []difference, candidates []uint32) {
	for _, d := range differences {
		if d.backOnly {
			continue
		}

		at, _ := slices.BinarySearch(candidates, d.from)
		for i, code := range candidates[at:] {
			if code > d.to {
				break
			}
			if d.char < 0 {
				delete(t.toRune, code)
			} else {
				t.toRune[code] = d.char + rune(i)
			}
		}
	}
}
