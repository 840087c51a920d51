package pgtypes

import (
	"cmp"
	"encoding/xml"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// PostgreSQL's XML library rejects longer names, in bytes, and longer texts, comments and attribute values.
const (
	maxXMLName  = 50_000
	maxXMLToken = 9_000_000
)

// xmlDeclaration matches an XML declaration. Its groups are the quoted version, encoding and value of standalone.
var xmlDeclaration = sync.OnceValue(func() *regexp.Regexp {
	const space = `[ \t\r\n]`
	const equals = space + `*=` + space + `*`
	const value = equals + `("[^"[:^ascii:]]*"|'[^'[:^ascii:]]*')`
	return regexp.MustCompile(`^<\?xml` + space + `+version` + value + `(?:` + space + `+encoding` + value + `)?` +
		`(?:` + space + `+standalone` + equals + `("yes"|'yes'|"no"|'no'))?` + space + `*\?>`)
})

// xmlDoctype matches a document's version and encoding, and a document type declaration that defines nothing itself.
var xmlDoctype = sync.OnceValue(func() *regexp.Regexp {
	const system, public = `\s+(?:"[^"#]*"|'[^'#]*')`, `\s+(?:"[-\w ./:+]*"|'[-\w ./:+]*')`
	return regexp.MustCompile(`^1\.\d (?i:UTF-8|ISO-8859-1|US-ASCII)?<!DOCTYPE\s+[A-Za-z_][-\w.:]*` +
		`(?:\s+(?:SYSTEM|PUBLIC` + public + `)` + system + `)?\s*>$`)
})

// xmlHeader holds the values of an XML declaration.
type xmlHeader struct{ version, encoding, standalone string }

// cutXMLDeclaration splits an xml value after its XML declaration. Without one, it returns the defaults and s.
func cutXMLDeclaration(s string) (h xmlHeader, content string) {
	var match []string
	if strings.HasPrefix(s, "<?xml") {
		match = xmlDeclaration().FindStringSubmatch(s[:min(len(s), meter.ChunkSize)])
	}
	if match == nil {
		return xmlHeader{version: "1.0"}, s
	}

	unquote := func(s string) string { return s[min(1, len(s)):max(0, len(s)-1)] }
	return xmlHeader{unquote(match[1]), unquote(match[2]), unquote(match[3])}, s[len(match[0]):]
}

// xmlOutput returns an xml value as it is sent to a client. The encoding in the XML declaration is removed, because
// the client receives the value in its own encoding. The binary format declares that encoding, enc, unless it is
// UTF-8. The whole declaration is removed if only defaults remain.
func xmlOutput(s string, enc *charset.Encoding) string {
	h, content := cutXMLDeclaration(s)
	attributes := ""
	if enc != nil && enc != charset.UTF8 {
		attributes = ` encoding="` + enc.Name + `"`
	}
	if h.standalone != "" {
		attributes += ` standalone="` + h.standalone + `"`
	}

	if attributes == "" && h.version == "1.0" {
		return strings.TrimPrefix(content, "\n")
	}

	return `<?xml version="` + h.version + `"` + attributes + `?>` + content
}

// parseXMLBinary reads an xml value in the encoding that it declares, regardless of the client encoding.
func parseXMLBinary(m *meter.Meter, b []byte) (Value, error) {
	h, _ := cutXMLDeclaration(meter.String(b))
	enc := charset.Find(cmp.Or(h.encoding, "UTF8"))
	if enc == nil {
		return Null(), sqlstate.Errorf(sqlstate.InvalidParameterValue, `invalid encoding name "%s"`, h.encoding)
	}
	if !enc.Supported() {
		return Null(), charset.NoConversion(enc, charset.UTF8)
	}

	s, err := validText(m, enc, b)
	if err == nil && enc != charset.UTF8 && !charset.IsASCII(b) { // PostgreSQL checks the text before converting it.
		err = unsupportedInput(XML, s, "Send the value in UTF-8, or in text format.")
	}
	if err != nil {
		return Null(), err
	}

	return Default.parseOpaque(m, XML, s)
}

// meteredReader counts the bytes that an XML decoder reads, as work and as memory for the current token.
type meteredReader struct {
	m *meter.Meter
	io.Reader
}

func (r meteredReader) Read(p []byte) (int, error) {
	r.m.Tick(meter.Step * len(p) / 4)
	r.m.Grow(4 * len(p))
	return r.Reader.Read(p)
}

// checkXML returns an error unless s is well-formed XML content. It may panic as the Meter does.
func checkXML(m *meter.Meter, s string) error {
	invalid := sqlstate.New("2200N", "invalid XML content")
	unsupported := func() error {
		return unsupportedInput(XML, s,
			"Check that the value is well formed. Use the type text for values with definitions in a DOCTYPE, unusual names, very long parts or deep nesting.")
	}

	h, content := cutXMLDeclaration(s)
	if len(content) == len(s) && (strings.HasPrefix(s, "<?xml ") || strings.HasPrefix(s, "<?xml?")) {
		return sqlstate.New(invalid.Code, "invalid XML content: invalid XML declaration")
	}

	for chunk := range m.Chunks(content) {
		if strings.ContainsFunc(chunk, func(r rune) bool { return !isXMLChar(r) }) {
			return invalid
		}
	}

	mark := m.Mark()
	defer m.Release(mark)

	d := xml.NewDecoder(meteredReader{m, strings.NewReader(content)})
	var open []xml.Name
	var elements int           // The number of top-level elements.
	var document, hasText bool // There is a DOCTYPE, and there is text outside the elements.
	for {
		m.Release(mark)
		start := d.InputOffset()
		token, err := d.RawToken()
		raw := content[start:d.InputOffset()]
		m.Tick(meter.Step)
		switch {
		case err == io.EOF && len(open) == 0 && (!document || (elements == 1 && !hasText)):
			return nil
		case len(raw) > maxXMLToken || len(open) > maxNesting || hasLongName(token):
			return unsupported()
		case err != nil && (document || (isNameError(err) && (!charset.IsASCII(raw) || strings.Count(raw, ":") > 1))):
			return unsupported()
		case err != nil:
			return invalid
		}

		ok := true
		switch t := token.(type) {
		case xml.StartElement:
			if len(open) == 0 {
				elements++
			}
			open = append(open, t.Name)
			ok = isWellFormedTag(m, t, raw) && !hasSurrogate(m, raw)
		case xml.EndElement:
			ok = len(open) > 0 && open[len(open)-1] == t.Name
			open = open[:max(0, len(open)-1)]
		case xml.CharData:
			hasText = hasText || (len(open) == 0 && skipSpaces(m, raw) != "")
			ok = strings.HasPrefix(raw, "<![CDATA[") || !hasSurrogate(m, raw)
		case xml.ProcInst:
			after := raw[len("<?")+len(t.Target):]
			ok = !strings.EqualFold(t.Target, "xml") && (after == "?>" || isSpaceByte(after[0]))
		case xml.Directive:
			ok = !document && elements == 0 && !hasText && strings.HasPrefix(raw, "<!DOCTYPE")
			if ok && !xmlDoctype().MatchReader(m.Reader(h.version+" "+h.encoding+raw, meter.Step)) {
				return unsupported()
			}
			document = true
		}

		if !ok {
			return invalid
		}
	}
}

func isXMLChar(r rune) bool {
	return r == '\t' || r == '\n' || r == '\r' || (r >= ' ' && r != 0xfffe && r != 0xffff)
}

// isNameError reports whether the decoder has rejected a name. It allows only one colon, and fewer characters outside
// ASCII than PostgreSQL does.
func isNameError(err error) bool { return strings.Contains(err.Error(), " name") }

func hasLongName(token xml.Token) bool {
	isLong := func(a xml.Attr) bool { return len(a.Name.Space)+len(a.Name.Local) >= maxXMLName }
	switch t := token.(type) {
	case xml.StartElement:
		return isLong(xml.Attr{Name: t.Name}) || slices.ContainsFunc(t.Attr, isLong)
	case xml.ProcInst:
		return len(t.Target) >= maxXMLName
	}

	return false
}

// isWellFormedTag reports whether the attributes of a start tag are distinct, and separated by white space. The
// decoder checks neither.
func isWellFormedTag(m *meter.Meter, tag xml.StartElement, raw string) bool {
	seen := map[xml.Name]bool{}
	for _, a := range tag.Attr {
		m.Tick(meter.Step)
		m.Grow(2 * meter.Step)
		quote := strings.IndexAny(raw, `"'`)
		_, raw, _ = strings.Cut(raw[quote+1:], raw[quote:quote+1])
		if seen[a.Name] || !strings.ContainsAny(raw[:1], "/>"+spaces) {
			return false
		}

		seen[a.Name] = true
	}

	return true
}

// hasSurrogate reports whether s has a character reference to a surrogate, which the decoder accepts.
func hasSurrogate(m *meter.Meter, s string) bool {
	for part := range m.Split(s, "&") {
		number, _, _ := strings.Cut(part, ";")
		base := 10
		digits, ok := strings.CutPrefix(number, "#")
		if hex, isHex := strings.CutPrefix(digits, "x"); isHex {
			digits, base = hex, 16
		}

		if n, _ := strconv.ParseUint(digits, base, 32); ok && n >= 0xd800 && n <= 0xdfff {
			return true
		}
	}

	return false
}
