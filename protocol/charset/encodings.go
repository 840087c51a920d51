package charset

import (
	"sync"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
)

// encodings lists PostgreSQL's encodings, indexed by ID. x/text does not implement EUC_TW, JOHAB, MULE_INTERNAL,
// EUC_JIS_2004 or SHIFT_JIS_2004.
var encodings = [...]Encoding{
	{Name: "SQL_ASCII", MaxLength: 1},
	{Name: "EUC_JP", MaxLength: 3, text: japanese.EUCJP, length: eucJPLength},
	{Name: "EUC_CN", MaxLength: 3, text: simplifiedchinese.GBK, length: eucLength},
	{Name: "EUC_KR", MaxLength: 3, text: korean.EUCKR, length: eucLength},
	{Name: "EUC_TW", MaxLength: 4},
	{Name: "EUC_JIS_2004", MaxLength: 3},
	{Name: "UTF8", MaxLength: 4},
	{Name: "MULE_INTERNAL", MaxLength: 4},
	single("LATIN1", charmap.ISO8859_1),
	single("LATIN2", charmap.ISO8859_2),
	single("LATIN3", charmap.ISO8859_3),
	single("LATIN4", charmap.ISO8859_4),
	single("LATIN5", charmap.ISO8859_9),
	single("LATIN6", charmap.ISO8859_10),
	single("LATIN7", charmap.ISO8859_13),
	single("LATIN8", charmap.ISO8859_14),
	single("LATIN9", charmap.ISO8859_15),
	single("LATIN10", charmap.ISO8859_16),
	single("WIN1256", charmap.Windows1256),
	single("WIN1258", charmap.Windows1258),
	single("WIN866", charmap.CodePage866),
	single("WIN874", charmap.Windows874),
	single("KOI8R", charmap.KOI8R),
	single("WIN1251", charmap.Windows1251),
	single("WIN1252", charmap.Windows1252),
	single("ISO_8859_5", charmap.ISO8859_5),
	single("ISO_8859_6", charmap.ISO8859_6),
	single("ISO_8859_7", charmap.ISO8859_7),
	single("ISO_8859_8", charmap.ISO8859_8),
	single("WIN1250", charmap.Windows1250),
	single("WIN1253", charmap.Windows1253),
	single("WIN1254", charmap.Windows1254),
	single("WIN1255", charmap.Windows1255),
	single("WIN1257", charmap.Windows1257),
	single("KOI8U", charmap.KOI8U),
	// The remaining encodings are client-only.
	{Name: "SJIS", MaxLength: 2, text: japanese.ShiftJIS, length: sjisLength},
	{Name: "BIG5", MaxLength: 2, text: traditionalchinese.Big5, length: doubleLength},
	{Name: "GBK", MaxLength: 2, text: simplifiedchinese.GBK, length: doubleLength},
	{Name: "UHC", MaxLength: 2, text: korean.EUCKR, length: doubleLength},
	{Name: "GB18030", MaxLength: 4, text: simplifiedchinese.GB18030, length: gb18030Length},
	{Name: "JOHAB", MaxLength: 3},
	{Name: "SHIFT_JIS_2004", MaxLength: 2},
}

// firstClientOnly is the ID of the first encoding that cannot be a server encoding.
const firstClientOnly = 35

// ClientOnly reports whether e is an encoding that clients can use but databases cannot.
func (e *Encoding) ClientOnly() bool { return e.Number >= firstClientOnly }

func single(name string, text encoding.Encoding) Encoding {
	return Encoding{Name: name, MaxLength: 1, text: text, length: singleLength}
}

// aliases maps an encoding's name to its alternative names. These are written in normalized form: lowercase letters
// and digits only.
var aliases = map[string][]string{
	"BIG5":    {"win950", "windows950"},
	"GBK":     {"win936", "windows936"},
	"KOI8R":   {"koi8"},
	"LATIN1":  {"iso88591"},
	"LATIN2":  {"iso88592"},
	"LATIN3":  {"iso88593"},
	"LATIN4":  {"iso88594"},
	"LATIN5":  {"iso88599"},
	"LATIN6":  {"iso885910"},
	"LATIN7":  {"iso885913"},
	"LATIN8":  {"iso885914"},
	"LATIN9":  {"iso885915"},
	"LATIN10": {"iso885916"},
	"SJIS":    {"mskanji", "shiftjis", "win932", "windows932"},
	"UHC":     {"win949", "windows949"},
	"UTF8":    {"unicode"},
	"WIN1250": {"windows1250"},
	"WIN1251": {"win", "windows1251"},
	"WIN1252": {"windows1252"},
	"WIN1253": {"windows1253"},
	"WIN1254": {"windows1254"},
	"WIN1255": {"windows1255"},
	"WIN1256": {"windows1256"},
	"WIN1257": {"windows1257"},
	"WIN1258": {"abc", "tcvn", "tcvn5712", "vscii", "windows1258"},
	"WIN866":  {"alt", "windows866"},
	"WIN874":  {"windows874"},
}

var byName = map[string]*Encoding{}

func init() {
	for i := range encodings {
		e := &encodings[i]
		e.Number = i
		e.tables = sync.OnceValue(func() *tables { return makeTables(e, differencesOf(e.Name)) })
		byName[clean(e.Name)] = e
		for _, alias := range aliases[e.Name] {
			byName[alias] = e
		}
	}
}
