package query

import (
	"slices"
	"strings"
	"unicode/utf8"

	"seqd/engine"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// A dump does not name the locale of its database, and seqd sorts all strings by code point. An expression over strings
// can therefore have another result in seqd than it had in the source database.

// LocaleUse says how the result of an expression can depend on the locale. Each value includes the ones before it.
type LocaleUse byte

// The uses of the locale.
const (
	LocaleUnused  LocaleUse = iota
	LocaleCase              // The expression converts case.
	LocaleClasses           // It matches patterns, which can name character classes.
	// It orders strings, or passes them to a user-defined function. Even ASCII strings are affected.
	LocaleAny
)

// LocaleUseOf returns how an expression over the columns of a table uses the locale.
func LocaleUseOf(x parser.Expr, s Session, t *engine.Table) (use LocaleUse) {
	err := storable(x, s, t, true, kindCheck, func(_ *analyzer, e expr) error {
		use = localeUse(e, nil)
		return nil
	})
	if err != nil {
		return LocaleUnused
	}

	return use
}

// localeUse returns how an expression uses the locale for the row in f, or for any row if f is nil.
func localeUse(e expr, f *frame) (use LocaleUse) {
	anyExpr(e, func(e expr) bool {
		switch e := e.(type) {
		case *callExpr:
			if !e.hasFixedOrder(f) {
				use = max(use, e.localeUse())
			}
		case *arrayOpExpr:
			use = max(use, e.call.localeUse())
		case *rowCompareExpr:
			if slices.ContainsFunc(e.less,
				func(less *callExpr) bool { return slices.ContainsFunc(less.args, holdsStrings) }) {
				use = LocaleAny
			}
		case *minMaxExpr:
			if holdsStrings(e) {
				use = LocaleAny
			}
		}

		return use == LocaleAny
	})

	return use
}

// localeUse returns how the call itself uses the locale, without the calls in its arguments.
func (e *callExpr) localeUse() LocaleUse {
	switch {
	case !slices.ContainsFunc(e.args, holdsStrings):
		return LocaleUnused
	case e.user != nil, e.orders():
		return LocaleAny
	case slices.Contains([]string{"~", "!~", "~*", "!~*", "~~*", "!~~*"}, e.op),
		strings.HasPrefix(e.Fn.Name, "regexp_"), e.Fn.Name == "substring":
		return LocaleClasses
	case slices.Contains([]string{"lower", "upper", "initcap", "casefold"}, e.Fn.Name), e.Fn.Extension == "citext":
		return LocaleCase
	}

	return LocaleUnused
}

func (e *callExpr) orders() bool { return slices.Contains([]string{"<", "<=", ">", ">="}, e.op) }

// hasFixedOrder reports whether a call compares two strings that have the same order in every locale, because one is
// empty or both are identical. If f is nil, only constants are known.
func (e *callExpr) hasFixedOrder(f *frame) bool {
	if !e.orders() || len(e.args) != 2 {
		return false
	}
	a, knowsA := knownString(e.args[0], f)
	b, knowsB := knownString(e.args[1], f)
	return (knowsA && a == "") || (knowsB && b == "") || (knowsA && knowsB && a == b)
}

// knownString returns the value of a string constant or, if f is not nil, of a column or of VALUE in a domain's check.
func knownString(e expr, f *frame) (text string, ok bool) {
	switch e := e.(type) {
	case *relabelExpr:
		return knownString(e.arg, f)
	case *constExpr:
		ok = true
	case *columnExpr, *cellExpr:
		ok = f != nil
	}

	if !ok || !isCollatedString(e.typ()) {
		return "", false
	}

	v, err := e.eval(f)
	if err != nil || v.IsNull() {
		return "", false
	}

	return v.Text(), true
}

// holdsStrings reports whether the value of an expression is a string, or can contain strings that a collation orders.
func holdsStrings(e expr) bool {
	return isCollatedString(e.typ()) || isCollatedString(pgtypes.ElemOf(e.typ())) ||
		e.typ() == pgtypes.JSONB || e.typ() == pgtypes.JSON
}

// LocaleEffect says how the locale can change the result of an expression for one row.
type LocaleEffect byte

// The effects of the locale.
const (
	NoLocaleEffect   LocaleEffect = iota
	OrderEffect                   // The strings are ASCII, so only their order can differ.
	CharactersEffect              // The case and the classes of characters can differ too.
)

// localeEffect returns how the locale can change the result of an expression for the row in f.
func (f *frame) localeEffect(e expr) LocaleEffect {
	use := localeUse(e, f)
	nonASCII := func(e expr) bool {
		if !holdsStrings(e) || (use != LocaleAny && !isCollatedString(e.typ())) ||
			anyExpr(e, isUserCall) || isVolatile(e) {
			return false
		}

		v, err := e.eval(f)
		if err != nil || v.IsNull() {
			return false
		}

		text := f.Style().Describe(e.typ(), v)
		return utf8.RuneCountInString(text) < len(text)
	}

	switch {
	case use != LocaleUnused && anyExpr(e, nonASCII):
		return CharactersEffect
	case use == LocaleAny:
		return OrderEffect
	}

	return NoLocaleEffect
}

func isCollatedString(typ pgtypes.OID) bool {
	return slices.Contains([]pgtypes.OID{
		pgtypes.Text, pgtypes.Varchar, pgtypes.BPChar, pgtypes.Citext, pgtypes.CitextUnicode,
	}, typ)
}
