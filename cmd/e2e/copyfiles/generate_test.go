package copyfiles

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
)

// file is a generated test case.
type file struct {
	client           string // Value of client_encoding.
	copyFrom, copyTo string
	parts            [][]byte // The data, split into CopyData messages.
}

// characters lists non-ASCII characters for each encoding. In the client-only encodings, the second byte of some
// characters is a backslash, a vertical bar or a letter.
var characters = map[string][]string{
	"UTF8":    {"é", "€", "😀", "¥", "‾", "ソ", "ポ", "功", "\ufeff", "\u2028"},
	"LATIN1":  {"\xe9", "\xa5", "\x85", "\xff"},
	"WIN1252": {"\x80", "\xfc", "\x99"},
	"KOI8R":   {"\xc1", "\xff"},
	"EUC_JP":  {"\xc6\xfc", "\x8e\xb1", "\x8f\xb0\xa1"},
	"EUC_KR":  {"\xb0\xa1"},
	"EUC_CN":  {"\xb0\xa1"},
	"SJIS":    {"\x83\x5c", "\x83\x7c", "\x95\x5c", "\xb1", "\x83\x4e"},
	"BIG5":    {"\xa5\x5c", "\xa4\x7c", "\xb3\x5c"},
	"GBK":     {"\x81\x5c", "\x81\x7c", "\xb0\xa1"},
	"UHC":     {"\x81\x41", "\xb0\xa1"},
	"GB18030": {"\x81\x5c", "\x81\x7c", "\x81\x30\x81\x30", "\x94\x39\xfc\x36"},
}

var encodings = []string{
	"UTF8", "LATIN1", "WIN1252", "KOI8R", "EUC_JP", "EUC_KR", "EUC_CN", "SJIS", "SJIS", "BIG5", "GBK", "UHC", "GB18030",
}

// damage lists the byte sequences that are inserted at random positions.
var damage = []string{
	"\n", "\r", "\r\n", "\n\r", "\\", "\\.", "\\.\n", "\\.\r", "\\.\r\n", "\n\\.\n",
	"\\. ", "\\\n", "\\\r", "\"", "'", "\t", ",", "|",
	"\x00", "\xff", "\xc3", "\x81", "\x8e", "\x8f", "\xe2\x82", "\xed\xa0\x80", "\xc0\x80",
	"\xf0\x9f", "\x1a", "\\0", "\\377", "\\xc3",
}

type generator struct {
	*rand.Rand
	newer                             bool // Whether to use the options of PostgreSQL 16 to 18.
	format, encoding                  string
	delimiter, quote, escape          string
	null, defaultMarker, ending, head string
	columns, options                  []string
}

func (g *generator) pick(list ...string) string { return list[g.IntN(len(list))] }
func (g *generator) oneIn(n int) bool           { return g.IntN(n) == 0 }

func literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// generate returns the test case for a seed. If newer is true, the case uses the options of PostgreSQL 16 to 18.
// Its lines are then well formed, because PostgreSQL 18 treats the end marker differently from PostgreSQL 15.
func generate(seed uint64, newer bool) *file {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), newer: newer}
	f := &file{client: "UTF8"}
	if !newer && g.oneIn(4) {
		f.client = g.pick(encodings...)
	}

	// The defaults of the omitted columns use the sequence, so the test also compares when defaults are computed.
	all := []string{"a", "b", `U&"\00e9 ""c"`, "i", "v", "m", "d", "s"}
	if g.oneIn(2) && !newer {
		all = all[:3]
	}

	g.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	g.columns = all[:1+g.IntN(3)]
	list := strings.Join(g.columns, ", ")
	g.chooseOptions(f.client, false)
	f.copyTo = "COPY (SELECT " + list + " FROM t ORDER BY n) TO STDOUT (" + strings.Join(g.options, ", ") + ")"

	target := "t (" + list + ")"
	where := ""
	if !newer && g.oneIn(40) {
		target = "empty"
		g.columns = nil
	} else if g.oneIn(8) {
		where = " WHERE " + g.pick("a IS NULL", "n % 4 = 1", "b <> 'none'", "10 / i > 1", "length(a) > 2")
	}

	g.chooseOptions(f.client, true)
	f.copyFrom = "COPY " + target + " FROM STDIN (" + strings.Join(g.options, ", ") + ")" + where
	var data []byte
	if g.format == "binary" {
		data = g.binaryData()
	} else {
		data = g.textData()
	}

	for limit := max(1+len(data)/50, []int{1, 2, 7, 1 << 20}[g.IntN(4)]); len(data) > 0; {
		n := min(g.IntN(limit+1), len(data))
		f.parts = append(f.parts, data[:n])
		data = data[n:]
	}

	return f
}

// option sometimes adds an option with one of the given values. It returns the value in effect.
func (g *generator) option(name, defaultValue string, values ...string) string {
	if !g.oneIn(3) {
		return defaultValue
	}
	value := g.pick(values...)
	g.options = append(g.options, name+" "+literal(value))
	return value
}

func (g *generator) chooseOptions(client string, from bool) {
	g.format = g.pick("text", "text", "csv", "csv", "csv", "binary")
	if g.newer && g.format == "binary" {
		g.format = "text"
	}

	g.options = []string{"FORMAT " + g.format}
	g.encoding = client
	if g.format == "binary" {
		g.option("ENCODING", "", "LATIN1", "UTF8")
		return
	}

	g.encoding = g.option("ENCODING", client, encodings...)
	if g.encoding == "GBK" && !from {
		g.chooseOptions(client, from) // PostgreSQL writes arbitrary bytes after a GBK field that ends with a euro sign.
		return
	}

	g.head = g.option("HEADER", "off", "on", "off", "match")
	if g.head == "match" && !from {
		g.options = g.options[:len(g.options)-1]
	}

	if g.format == "text" {
		g.delimiter = g.option("DELIMITER", "\t", "|", ",", " ", "A", "\x01")
		g.null = g.option("NULL", `\N`, "", "NULL", `\\`, "1")
	} else {
		g.delimiter = g.option("DELIMITER", ",", "|", ";", "\t", `\`, ".")
		g.null = g.option("NULL", "", "NULL", "1", "a")
		g.quote = g.option("QUOTE", `"`, "'", "A")
		g.escape = g.option("ESCAPE", g.quote, `\`, `\`, `"`, "|")

		for _, name := range map[bool][]string{true: {"FORCE_NULL", "FORCE_NOT_NULL"}, false: {"FORCE_QUOTE"}}[from] {
			switch {
			case len(g.columns) == 0 || !g.oneIn(3):
			case (g.newer || !from) && g.oneIn(2):
				g.options = append(g.options, name+" *")
			default:
				g.options = append(g.options, name+" ("+g.pick(g.columns...)+")")
			}
		}
	}

	if g.newer && from {
		g.defaultMarker = g.option("DEFAULT", "AUTO", "AUTO", "D", "2")
		if !g.oneIn(3) {
			g.options = append(g.options, "ON_ERROR "+g.pick("ignore", "ignore", "'IGNORE'", "stop"))
			g.option("REJECT_LIMIT", "", "1", "2")
		}
		g.option("LOG_VERBOSITY", "", "verbose", "verbose", "silent", "default")
	}
}

// value returns a value for a column, in the encoding of the data. Most values are valid.
func (g *generator) value(column string) string {
	invalid := g.oneIn(15) || (g.newer && g.oneIn(5))
	switch {
	case column == "m" && !invalid:
		return "a"
	case column == "v" && !invalid:
		return g.pick("", "abc", "abc  ", "1")
	case column == "i" || column == "d" || column == "s":
		if invalid {
			return g.pick("0", "13", "x", "", "99999999999", "1 2")
		}
		return g.pick("1", "2", " 3", "+40")
	}

	var b strings.Builder
	for range g.IntN(5) {
		switch g.IntN(8) {
		case 0, 1:
			b.WriteString(g.pick(characters[g.encoding]...))
		case 2:
			b.WriteString(g.pick("\n", "\r", "\r\n", "\t", `\`, `"`, "'", ",", "|", "\b\f\v\x01"))
		case 3:
			b.WriteString(g.pick(g.null, g.delimiter, g.quote, g.escape, "."))
		default:
			b.WriteString(g.pick("a", "A", "N", "1", "x", " ", "word"))
		}
	}

	if g.oneIn(25) { // Long enough to be shortened in messages, and sometimes longer than the servers' buffers.
		return strings.Repeat(b.String(), []int{40, 40, 40, 40, 100, 100, 100, 9000}[g.IntN(8)])
	}

	return b.String()
}

// field returns a value as it is written in text or CSV format.
func (g *generator) field(value string) string {
	var pairs []string
	for _, c := range characters[g.encoding] {
		pairs = append(pairs, c, c) // The bytes of a multibyte character are not escaped.
	}

	if g.format == "text" {
		pairs = append(pairs, `\`, `\\`, "\n", g.pick(`\n`, "\\\n", `\012`), "\r",
			g.pick(`\r`, "\\\r", `\xD`), g.delimiter, `\`+g.delimiter)
		value = strings.NewReplacer(pairs...).Replace(value)
		if g.oneIn(10) {
			value += g.pick(`\b`, `\v`, `\x`, `\xg`, `\x414`, `\1011`, `\501`, `\8`, `\303\251`, `\xC3\xa9`, `\N`, `\q`)
		}
		return value
	}

	if !strings.ContainsAny(value, "\r\n"+g.delimiter+g.quote) && !g.oneIn(3) {
		return value
	}

	value = strings.NewReplacer(append(pairs, g.quote, g.escape+g.quote, g.escape, g.escape+g.escape)...).Replace(value)
	value = g.quote + value + g.quote
	if g.oneIn(15) {
		return g.pick(" ", "") + value + g.pick(" ", "x")
	}

	return value
}

func (g *generator) textData() []byte {
	g.ending = g.pick("\n", "\n", "\r\n", "\r")
	var b strings.Builder
	if !g.newer && g.oneIn(30) {
		b.WriteString(g.pick("\xef\xbb\xbf", "\xef\xbb\xbf", "\xff\xfea\x00", "\xfe\xff\x00a"))
	}

	for row := range g.IntN(6) {
		var fields []string
		for _, column := range g.columns {
			switch {
			case row == 0 && g.head != "off" && !g.oneIn(15):
				fields = append(fields, g.field(strings.Replace(column, `U&"\00e9 ""c"`, `é "c`, 1)))
			case g.oneIn(10):
				fields = append(fields, g.null)
			case g.newer && g.oneIn(8):
				fields = append(fields, g.defaultMarker)
			default:
				fields = append(fields, g.field(g.value(column)))
			}
		}

		b.WriteString(strings.Join(fields, g.delimiter) + g.ending)
	}

	text := b.String()
	if g.newer {
		return []byte(strings.ReplaceAll(text, `\.`, `\,`))
	}

	switch g.IntN(8) {
	case 0:
		text = strings.TrimSuffix(text, g.ending)
	case 1:
		text += `\.` + g.ending + g.pick("", "", "more"+g.ending, "\xff")
	case 2:
		text += `\.` + g.pick("", "\n", "\r", "\r\n", "\r\r", " \n", "\x00")
	}

	return g.damaged([]byte(text), damage)
}

// damaged sometimes truncates data, removes a byte from it, or inserts one of the given sequences.
func (g *generator) damaged(data []byte, sequences []string) []byte {
	for g.oneIn(3) {
		at := g.IntN(len(data) + 1)
		switch g.IntN(6) {
		case 0:
			data = data[:at]
		case 1:
			data = slices.Delete(data, at, min(at+1, len(data)))
		default:
			data = slices.Insert(data, at, []byte(g.pick(sequences...))...)
		}
	}

	return data
}

func (g *generator) binaryData() []byte {
	// usually returns the correct number most of the time, and otherwise one of the others.
	usually := func(correct int, others ...int) uint32 {
		if g.oneIn(25) {
			return uint32(others[g.IntN(len(others))])
		}
		return uint32(correct)
	}

	be := binary.BigEndian
	data := be.AppendUint32([]byte("PGCOPY\n\377\r\n\000"), usually(0, 1, 0xffff, 1<<16, 1<<17, -1))
	extension := g.pick("", "", "", "extension")
	data = append(be.AppendUint32(data, usually(len(extension), -1, 1, 1<<30)), extension...)
	for range g.IntN(5) {
		data = be.AppendUint16(data, uint16(usually(len(g.columns), 0, 4, -1, -2)))
		for _, column := range g.columns {
			value := g.value(column)
			if column == "i" || column == "d" || column == "s" {
				value = string(be.AppendUint32(nil, usually(5, 0, 13))[usually(0, 1, 4):]) + "\x00"[:usually(0, 1)]
			}

			if g.oneIn(8) {
				data = be.AppendUint32(data, usually(-1, -2))
			} else {
				data = append(be.AppendUint32(data, usually(len(value), len(value)+1, 1<<20, 1<<30)), value...)
			}
		}
	}

	data = append(data, g.pick("\xff\xff", "\xff\xff", "\xff\xff", "", "", "\xff", "\xff\xff\n")...)
	return g.damaged(data, []string{"\x00", "\xff", "\r"})
}
