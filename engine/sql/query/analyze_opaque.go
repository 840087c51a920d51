package query

import (
	"slices"
	"strings"

	"seqd/engine/sql/builtin"
	"seqd/engine/sql/parser"
	"seqd/engine/sql/pgtypes"
)

// This file rejects the operations that would give a wrong result for opaque values (see pgtypes.IsOpaque). The
// operators and functions that are specific to an opaque type need no check, because they are not implemented.

// noteFields records the opaque types among the fields of a row value that the statement constructs.
func (a *analyzer) noteFields(fields []expr) {
	for _, f := range fields {
		if typ := pgtypes.OpaqueIn(f.typ()); typ != 0 && !slices.Contains(a.opaqueFields, typ) {
			a.opaqueFields = append(a.opaqueFields, typ)
		}
	}
}

// opaqueIn returns the opaque types that a value of type typ can contain. The type record does not identify its
// fields, so a record is assumed to contain the fields of any row value in the statement.
func (a *analyzer) opaqueIn(typ pgtypes.OID) []pgtypes.OID {
	if typ == pgtypes.Record || typ == pgtypes.RecordArray {
		return a.opaqueFields
	}
	if typ = pgtypes.OpaqueIn(typ); typ != 0 {
		return []pgtypes.OID{typ}
	}
	return nil
}

// rejectOpaque fails if a value of type typ can contain an opaque value.
func (a *analyzer) rejectOpaque(operation string, typ pgtypes.OID, at parser.Pos) error {
	if list := a.opaqueIn(typ); len(list) > 0 {
		return pgtypes.OpaqueError(operation, list[0]).At(int(at))
	}
	return nil
}

// comparingFunctions lists the generic functions and aggregates that compare, hash or add their arguments.
var comparingFunctions = strings.Fields(`array_eq array_ne array_lt array_le array_gt array_ge btarraycmp array_larger
	array_smaller arraycontains arraycontained arrayoverlap array_position array_positions array_remove array_replace
	width_bucket hash_array hash_array_extended record_eq record_ne record_lt record_le record_gt record_ge btrecordcmp
	record_image_eq record_image_ne record_image_lt record_image_le record_image_gt record_image_ge btrecordimagecmp
	hash_record hash_record_extended min max sum avg`)

// checkOpaqueCall rejects a call of a generic function that would have to interpret an opaque argument.
func (a *analyzer) checkOpaqueCall(fn *builtin.Function, args []expr) error {
	for _, arg := range args {
		for _, typ := range a.opaqueIn(arg.typ()) {
			switch {
			case slices.Contains(comparingFunctions, fn.Name):
				return pgtypes.OpaqueError("function "+fn.Name, typ)
			case typ == pgtypes.Hstore && strings.Contains(fn.Name, "json"): // PostgreSQL converts it to a JSON object.
				return pgtypes.OpaqueError("conversion to JSON", typ)
			}
		}
	}
	return nil
}

// rangeAmong returns the first range or multirange type in the list, or 0 if there is none.
func rangeAmong(types ...pgtypes.OID) pgtypes.OID {
	for _, typ := range types {
		if category(typ) == 'R' {
			return typ
		}
	}
	return 0
}

// takesRange reports whether a function has a parameter of type anyrange or anymultirange. Overload resolution never
// selects such a function, so the caller reports it as unsupported instead of missing.
func takesRange(fn *builtin.Function) bool {
	return slices.Contains(fn.Args, pgtypes.AnyRange) || slices.Contains(fn.Args, pgtypes.AnyMultirange)
}
