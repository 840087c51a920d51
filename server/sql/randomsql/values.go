package randomsql

import (
	"fmt"
	"strings"

	"seqd/server/sql/pgtypes"
)

// odd maps a type name to edge-case values that are likely to make functions fail.
var odd = map[string][]string{
	"bool":   {"t", "f"},
	"int2":   {"0", "1", "-1", "32767", "-32768"},
	"int4":   {"0", "1", "2", "-1", "7", "2147483647", "-2147483648"},
	"int8":   {"0", "1", "3", "-1", "9223372036854775807", "-9223372036854775808"},
	"oid":    {"0", "1", "16", "25", "1259", "4294967295"},
	"float4": {"0", "-0", "1.5", "NaN", "Infinity", "-Infinity", "3.4e38", "1e-45"},
	"float8": {"0", "-0", "0.5", "NaN", "Infinity", "-Infinity", "1.7e308", "5e-324"},
	"numeric": {
		"0", "-1.5", "NaN", "Infinity", "-Infinity", "1e1000", "1e-1000", "0.000", "123456789012345678901234567890",
	},
	"text": {"", "a", "äöü€😀", "%s %I %L %5$s %", `\`, "(", "[a-z]*", "{1,2}", "pg_class",
		"YYYY-MM-DD HH24:MI:SS.US", "FM999.99EEEE", "UTC", "1", "a,b,,c", "$.a[*]", "select 1"},
	"name":      {"", "s", "pg_class", "a b"},
	"char":      {"", "a", "\\377"},
	"bytea":     {"", `\x00ff`, `\x`, "abc"},
	"date":      {"infinity", "-infinity", "4714-11-24 BC", "5874897-12-31", "2024-02-29", "epoch"},
	"time":      {"00:00", "24:00", "23:59:59.999999"},
	"timetz":    {"00:00+15:59", "24:00-15:59"},
	"timestamp": {"infinity", "-infinity", "4714-11-24 BC", "294276-12-31 23:59:59.999999", "2024-02-29 12:00"},
	"timestamptz": {
		"infinity", "-infinity", "4714-11-24 BC", "294276-12-31 23:59:59.999999+00", "2024-03-31 02:30 Europe/Berlin",
	},
	"interval": {
		"0", "1 month -1 day", "-178000000 years", "178000000 years", "2147483647 days", "infinity", "1 microsecond",
	},
	"json":          {"null", "{}", "[]", `{"a":[1,{"b":null}]}`, "1e400", `"\u0000"`, `"x"`},
	"jsonb":         {"null", "{}", "[]", `{"a":[1,{"b":null}]}`, "1e400", `"x"`, `[[1,2],[3]]`},
	"uuid":          {"00000000-0000-0000-0000-000000000000"},
	"regclass":      {"-", "0", "s", "pg_class", "t", "nowhere", "4294967295"},
	"regtype":       {"-", "int4", "int[]", "numeric(3,1)", "0", ""},
	"regproc":       {"-", "now", "abs", "0", ""},
	"regprocedure":  {"-", "abs(int)", "setval(regclass, bigint, boolean)", "f(", "0"},
	"regoper":       {"-", "+", "||/", "0"},
	"regoperator":   {"-", "+(int,int)", "-(none,int)", "0", "+("},
	"regrole":       {"-", "postgres", "0"},
	"regnamespace":  {"-", "public", "0"},
	"regcollation":  {"-", `"C"`},
	"aclitem":       {"postgres=r/postgres", "=/postgres"},
	"int2vector":    {"", "1 2", "32767"},
	"oidvector":     {"", "1 2", "4294967295"},
	"xid":           {"0", "3", "4294967295"},
	"xid8":          {"0", "3", "18446744073709551615"},
	"pg_snapshot":   {"1:1:", "10:20:10,14,15"},
	"txid_snapshot": {"1:1:", "10:20:10,14,15"},
	"refcursor":     {"", "c"},
}

// literal generates one of a type's edge-case values, with or without an explicit type.
func (m *Maker) literal(t pgtypes.OID) string {
	info, ok := pgtypes.TypeByOID(t)
	if !ok || m.mistake() {
		return pick(m, []string{"NULL", "''", "1", "-1", "1.5", "'x'", "true", "'{}'", "$1"})
	}
	if m.Large > 0 && m.oneIn(3) {
		return m.large(info)
	}

	text := m.text(info)
	text = quoted(text)
	if m.oneIn(8) {
		text = "NULL"
	}
	if info.Kind == 'p' || m.oneIn(8) {
		return text
	}

	return text + "::" + info.Format
}

func (m *Maker) text(info *pgtypes.Type) string {
	if list := odd[info.Name]; list != nil {
		return pick(m, list)
	}

	elem, ok := pgtypes.TypeByOID(pgtypes.ElemOf(info.OID))
	if !ok {
		return pick(m, odd["text"])
	}

	element := func() string {
		if m.oneIn(5) {
			return "NULL"
		}
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(m.text(elem)) + `"`
	}

	one := "{" + m.many(0, 3, ",", element) + "}"
	switch m.IntN(8) {
	case 0:
		return "{{" + element() + "},{" + element() + "}}"
	case 1:
		return "[-2147483648:-2147483648]={" + element() + "}"
	case 2:
		return "[2:3][0:0]={{" + element() + "},{" + element() + "}}"
	}

	return one
}

func quoted(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// large returns a short expression whose value is a large value of a type. For a type of fixed size that is not an
// integer, it returns an ordinary literal.
func (m *Maker) large(info *pgtypes.Type) string {
	n := max(1, m.Large>>m.IntN(8))
	if elem, ok := pgtypes.TypeByOID(pgtypes.ElemOf(info.OID)); ok {
		return fmt.Sprintf("array_fill(%s::%s, ARRAY[%d])", quoted(m.text(elem)), elem.Format, 1+n/16)
	}

	repeated := func(text string) string { return fmt.Sprintf("repeat(%s, %d)", quoted(text), 1+n/max(1, len(text))) }
	switch info.Name {
	case "int4", "int8":
		return fmt.Sprintf("%d::%s", n, info.Format)
	case "numeric":
		return fmt.Sprintf("repeat('9', %d)::numeric", min(n, 100_000))
	case "json", "jsonb":
		return fmt.Sprintf("('[' || %s || '0]')::%s", repeated(`{"a":[1]},`), info.Format)
	case "text", "varchar", "bytea":
		return repeated(pick(m, []string{"x", "a,b ", "%s", m.text(info)})) + "::" + info.Format
	}

	return quoted(m.text(info)) + "::" + info.Format
}
