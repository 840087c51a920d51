package scalar

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// These regular expression functions were added in PostgreSQL 15. They count or locate matches from a start position.
func init() {
	for _, suffix := range []string{"", "_no_flags", "_no_start", "_no_n", "_no_endoption", "_no_subexpr"} {
		addMetered(map[string]MeteredFunc{
			"regexp_count" + suffix:  regexCount,
			"regexp_instr" + suffix:  regexInstr,
			"regexp_like" + suffix:   regexLike,
			"regexp_substr" + suffix: regexSubstrOf,
		})
	}

	for _, suffix := range []string{"", "_no_flags", "_no_n"} {
		addMetered(map[string]MeteredFunc{"textregexreplace_extended" + suffix: regexReplaceOf})
	}
}

// intArg returns the optional integer argument i, or otherwise if it is absent. It rejects a value below least.
func intArg(a []Value, i int, name string, otherwise, least int64) (int64, error) {
	if i >= len(a) {
		return otherwise, nil
	}

	n := a[i].Int()
	if n < least || (name == "endoption" && n > 1) {
		return 0, sqlstate.Errorf(sqlstate.InvalidParameterValue, `invalid value for parameter "%s": %d`, name, n)
	}

	return n, nil
}

// compileFor compiles the pattern for a function that does not allow the flag g.
func compileFor(m *meter.Meter, function string, a []Value, flagsAt int) (*regex, error) {
	flags := ""
	if flagsAt < len(a) {
		flags = a[flagsAt].Text()
	}

	global, options, err := regexFlags(flags)
	if err != nil {
		return nil, err
	}
	if global {
		return nil, errGlobal(function)
	}

	return compile(m, a[1].Text(), options)
}

func position(m *meter.Meter, s string, at int) int64 { return int64(m.RuneCount(s[:at])) + 1 }

// nthMatch returns the offsets of the n-th match in the whole text, or nil if there are fewer matches.
func nthMatch(m *meter.Meter, re *regex, s string, start, n int64, withGroups bool) []int {
	from := offset(m, s, start-1)
	if start > int64(m.RuneCount(s))+1 {
		return nil
	}

	for match := range re.all(m, s, from, withGroups) {
		n--
		if n == 0 {
			return match
		}
	}

	return nil
}

func regexCount(m *meter.Meter, a []Value) (Value, error) {
	start, err := intArg(a, 2, "start", 1, 1)
	if err != nil {
		return Value{}, err
	}

	re, err := compileFor(m, "regexp_count()", a, 3)
	if err != nil {
		return Value{}, err
	}

	s := a[0].Text()
	if start > int64(m.RuneCount(s))+1 {
		return pgtypes.NewInt(0), nil
	}

	n := 0
	for range re.all(m, s, offset(m, s, start-1), false) {
		n++
	}

	return integer(n)
}

func regexLike(m *meter.Meter, a []Value) (Value, error) {
	re, err := compileFor(m, "regexp_like()", a, 2)
	if err != nil {
		return Value{}, err
	}
	return boolean(re.matches(m, a[0].Text()))
}

func regexInstr(m *meter.Meter, a []Value) (Value, error) {
	group, end, err := groupOf(m, "regexp_instr()", a, 5)
	if err != nil {
		return Value{}, err
	}
	if group == nil {
		return pgtypes.NewInt(0), nil
	}

	return pgtypes.NewInt(position(m, a[0].Text(), group[end])), nil
}

func regexSubstrOf(m *meter.Meter, a []Value) (Value, error) {
	group, _, err := groupOf(m, "regexp_substr()", a, 4)
	if err != nil || group == nil {
		return Value{}, err
	}
	return pgtypes.NewText(a[0].Text()[group[0]:group[1]]), nil
}

// groupOf returns the start and end offsets of a group in the n-th match, or nil if there is none. a[2] is the start
// position, a[3] is n, and a[4] is endoption if the function has that parameter. The group number follows the flags.
func groupOf(m *meter.Meter, function string, a []Value, flagsAt int) (group []int, end int64, err error) {
	start, err := intArg(a, 2, "start", 1, 1)
	if err != nil {
		return nil, 0, err
	}

	n, err := intArg(a, 3, "n", 1, 1)
	if err != nil {
		return nil, 0, err
	}

	if flagsAt > 4 {
		if end, err = intArg(a, 4, "endoption", 0, 0); err != nil {
			return nil, 0, err
		}
	}

	sub, err := intArg(a, flagsAt+1, "subexpr", 0, 0)
	if err != nil {
		return nil, 0, err
	}

	re, err := compileFor(m, function, a, flagsAt)
	if err != nil {
		return nil, 0, err
	}
	if sub == 1 && re.groups == 0 {
		sub = 0 // The whole match counts as the only group.
	}

	match := nthMatch(m, re, a[0].Text(), start, n, sub > 0)
	if match == nil || int(sub)*2 >= len(match) || match[sub*2] < 0 {
		return nil, end, nil
	}

	return match[sub*2 : sub*2+2], end, nil
}

// regexReplaceOf replaces the n-th match after a start position, or all matches if n is 0.
func regexReplaceOf(m *meter.Meter, a []Value) (Value, error) {
	start, err := intArg(a, 3, "start", 1, 1)
	if err != nil {
		return Value{}, err
	}

	n, err := intArg(a, 4, "n", 1, 0)
	if err != nil {
		return Value{}, err
	}

	flags := ""
	if len(a) > 5 {
		flags = a[5].Text()
	}

	global, options, err := regexFlags(flags)
	if err != nil {
		return Value{}, err
	}
	if global && len(a) < 5 {
		n = 0
	}

	re, err := compile(m, a[1].Text(), options)
	if err != nil {
		return Value{}, err
	}

	s := a[0].Text()
	with := a[2].Text()
	if start > int64(m.RuneCount(s))+1 {
		return a[0], nil
	}

	return text(re.replace(m, s, offset(m, s, start-1), with, n))
}
