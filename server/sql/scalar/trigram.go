package scalar

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"unicode"
	"unicode/utf8"

	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() {
	addMetered(trigramFunctions(false))
	maps.Copy(UnicodeFunctions, trigramFunctions(true))
}

// trigramFunctions returns the functions of the extension pg_trgm that compare whole texts. Unless all is set, only
// ASCII has letters, as in the locale C.
func trigramFunctions(all bool) map[string]MeteredFunc {
	return map[string]MeteredFunc{
		"show_trgm": func(m *meter.Meter, a []Value) (Value, error) {
			var list []Value
			for _, t := range slices.Sorted(maps.Keys(trigrams(m, a[0].Text(), all))) {
				list = meter.Append(m, list, pgtypes.NewText(t.String()))
			}
			return pgtypes.List(pgtypes.Text, list), nil
		},
		"similarity": func(m *meter.Meter, a []Value) (Value, error) {
			return pgtypes.NewFloat(float64(similarity(m, a[0].Text(), a[1].Text(), all))), nil
		},
		"similarity_dist": func(m *meter.Meter, a []Value) (Value, error) {
			return pgtypes.NewFloat(float64(1 - similarity(m, a[0].Text(), a[1].Text(), all))), nil
		},
	}
}

// trigram holds three bytes, each with its highest bit inverted. Trigrams therefore sort as PostgreSQL's
// signed bytes do.
type trigram uint32

const trigramSigns = 0x808080

// newTrigram returns three ASCII characters as they are. For other characters it returns three bytes of PostgreSQL's
// legacy CRC, which shifts in the opposite direction from the standard one.
func newTrigram(chars [3]rune) trigram {
	var buffer [3 * utf8.UTFMax]byte
	b := utf8.AppendRune(utf8.AppendRune(utf8.AppendRune(buffer[:0], chars[0]), chars[1]), chars[2])
	if len(b) > len(chars) {
		crc := ^uint32(0)
		for _, c := range b {
			crc = crc32.IEEETable[byte(crc>>24)^c] ^ crc<<8
		}
		b[0] = ^byte(crc)
		b[1] = ^byte(crc >> 8)
		b[2] = ^byte(crc >> 16)
	}

	return (trigram(b[0])<<16 | trigram(b[1])<<8 | trigram(b[2])) ^ trigramSigns
}

// String returns the trigram as show_trgm prints it.
func (t trigram) String() string {
	t ^= trigramSigns
	b := []byte{byte(t >> 16), byte(t >> 8), byte(t)}
	if slices.ContainsFunc(b, func(c byte) bool { return c != ' ' && !isAlphanumeric(c) }) {
		return fmt.Sprintf("0x%06x", uint32(t))
	}
	return string(b)
}

// trigrams returns the groups of three consecutive characters in the words of s, in lower case. Each word is padded
// with two spaces before it and one after it.
func trigrams(m *meter.Meter, s string, all bool) map[trigram]bool {
	const entrySize = 16
	set := map[trigram]bool{}
	last := [2]rune{' ', ' '}
	add := func(c rune) {
		if t := newTrigram([3]rune{last[0], last[1], c}); !set[t] {
			m.Grow(entrySize)
			set[t] = true
		}
		last = [2]rune{last[1], c}
	}

	endWord := func() {
		if last[1] != ' ' {
			add(' ')
			last[0] = ' '
		}
	}

	for _, c := range s {
		m.Tick(8)
		if classAlnum.has(c, all) {
			add(unicode.ToLower(c))
		} else {
			endWord()
		}
	}

	endWord()
	return set
}

// similarity is the share of trigrams that two texts have in common.
func similarity(m *meter.Meter, a, b string, all bool) float32 {
	x, y := trigrams(m, a, all), trigrams(m, b, all)
	if len(x) == 0 || len(y) == 0 {
		return 0
	}

	both := 0
	for t := range x {
		if y[t] {
			both++
		}
	}

	return float32(both) / float32(len(x)+len(y)-both)
}
