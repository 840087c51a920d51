package function

import (
	"strings"
	"unicode/utf8"

	"seqd/engine/sql/budget"
	"seqd/engine/sql/scalar"
)

// ArgumentSize returns the total size in bytes of the string and array arguments.
func ArgumentSize(args []Value) int64 {
	n := int64(0)
	for _, a := range args {
		n += int64(len(a.Text()))
		if arr := a.Array(); arr != nil {
			n += int64(len(arr.Elems) * budget.ValueSize)
		}
	}
	return n
}

// ElementsSize estimates the size in bytes of the array that results from splitting s at the separator between.
func ElementsSize(s, between string) int64 {
	return int64((strings.Count(s, between) + 1) * (budget.ValueSize + 2*16))
}

func allMatches(a []Value) int64 { return scalar.SizeOfMatches(a, "", "g") }

// nthMatch returns how much memory it takes to find the n-th match, which needs all those before
// it.
func nthMatch(a []Value) int64 {
	if len(a) < 4 || a[3].Int() < 1000 {
		return 0
	}
	return allMatches(a)
}

// textSize returns 0 for more than a text may have. The function itself refuses that, with
// PostgreSQL's message.
func textSize(n int64) int64 {
	if n > maxText {
		return 0
	}
	return n
}

func padded(a []Value) int64 {
	return textSize(int64(len(a[0].Text())) + max(a[1].Int(), 0)*utf8.UTFMax)
}

func replaced(s, old, with string) int64 {
	if old == "" || len(with) <= len(old) {
		return int64(len(s))
	}
	return textSize(int64(len(s)) + int64(strings.Count(s, old))*int64(len(with)-len(old)))
}

func split(a []Value) int64 {
	if a[0].IsNull() {
		return 0
	}
	return ElementsSize(a[0].Text(), a[1].Text())
}

func joined(a []Value) int64 {
	if a[0].IsNull() {
		return 0
	}
	elems := a[0].Array().Elems
	between := len(a[1].Text())
	if len(a) > 2 {
		between += len(a[2].Text())
	}
	return int64(budget.Bytes(elems)) + int64(len(elems)*between)
}

// resultSizes has the functions whose result may be much longer than their arguments, by
// builtin.Function.Source. Each returns about how many bytes the result takes.
var resultSizes = map[string]func(a []Value) int64{
	"repeat":       func(a []Value) int64 { return textSize(int64(len(a[0].Text())) * max(a[1].Int(), 0)) },
	"lpad":         padded,
	"rpad":         padded,
	"sql:lpad/2":   padded,
	"sql:rpad/2":   padded,
	"bpchar":       padded,
	"replace_text": func(a []Value) int64 { return replaced(a[0].Text(), a[1].Text(), a[2].Text()) },
	"translate":    func(a []Value) int64 { return 5 * int64(len(a[0].Text())) },

	"textregexreplace_noopt":             func(a []Value) int64 { return scalar.SizeOfMatches(a, a[2].Text(), "") },
	"textregexreplace":                   func(a []Value) int64 { return scalar.SizeOfMatches(a, a[2].Text(), a[3].Text()) },
	"textregexreplace_extended":          func(a []Value) int64 { return scalar.SizeOfMatches(a, a[2].Text(), "g") },
	"textregexreplace_extended_no_n":     func(a []Value) int64 { return scalar.SizeOfMatches(a, a[2].Text(), "g") },
	"textregexreplace_extended_no_flags": func(a []Value) int64 { return scalar.SizeOfMatches(a, a[2].Text(), "g") },
	"regexp_count":                       allMatches,
	"regexp_count_no_flags":              allMatches,
	"regexp_count_no_start":              allMatches,
	"regexp_instr":                       nthMatch,
	"regexp_instr_no_flags":              nthMatch,
	"regexp_instr_no_subexpr":            nthMatch,
	"regexp_instr_no_endoption":          nthMatch,
	"regexp_substr":                      nthMatch,
	"regexp_substr_no_flags":             nthMatch,
	"regexp_substr_no_subexpr":           nthMatch,
	"regexp_matches":                     allMatches,
	"regexp_split_to_array":              allMatches,
	"regexp_split_to_array_no_flags":     allMatches,
	"regexp_split_to_table":              allMatches,
	"regexp_split_to_table_no_flags":     allMatches,

	"textcat":        ArgumentSize,
	"byteacat":       ArgumentSize,
	"text_concat":    ArgumentSize,
	"text_concat_ws": ArgumentSize,

	"text_to_array":      split,
	"text_to_array_null": split,
	"text_to_table":      split,
	"text_to_table_null": split,
	"array_to_text":      joined,
	"array_to_text_null": joined,
}
