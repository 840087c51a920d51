package function

import (
	"strings"

	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
)

// This file makes the functions that print names obey quote_all_identifiers.

func init() {
	registerAnySize(map[string]Func{"quote_ident": func(s Session, _ *Call, a []Value) (Value, error) {
		return pgtypes.NewText(scalar.QuoteIdent(s.Meter(), a[0].Text(), quotesAll(s))), nil
	}})
}

// printsSQL lists the functions whose result is SQL text, by builtin.Function.Source.
var printsSQL = strings.Fields(`
	format_type oidvectortypes pg_get_constraintdef pg_get_constraintdef_ext pg_get_expr pg_get_expr_ext
	pg_get_function_arg_default pg_get_function_arguments pg_get_function_identity_arguments pg_get_function_result
	pg_get_function_sqlbody pg_get_functiondef pg_get_indexdef pg_get_indexdef_ext pg_get_ruledef pg_get_ruledef_ext
	pg_get_serial_sequence pg_get_triggerdef pg_get_triggerdef_ext pg_get_viewdef pg_get_viewdef_ext
	pg_get_viewdef_name pg_get_viewdef_name_ext pg_get_viewdef_wrap`)

func quotesAll(s Session) bool { return s.Style().QuoteAll != nil }

// quotingAll extends a function of printsSQL, so that it obeys the setting.
func quotingAll(impl Implementation) *Implementation {
	plain := impl.Func
	impl.Func = func(s Session, c *Call, a []Value) (Value, error) {
		v, err := plain(s, c, a)
		if err != nil || v.IsNull() || !quotesAll(s) {
			return v, err
		}

		text, err := parser.QuoteAll(s.Meter(), v.Text())
		return pgtypes.NewText(text), err
	}

	return &impl
}
