package codec

import (
	"errors"
	"math"
	"slices"

	"seqd/engine"
)

// FunctionsFormat is the first format that supports user-defined functions and triggers.
const FunctionsFormat = 8

// functionsSnapshot is the snapshot version that corresponds to FunctionsFormat.
const functionsSnapshot = 9

var errFunctions = errors.New("the catalog contains functions or triggers, which require snapshot version 9")

// needsFunctions reports whether an object requires FunctionsFormat. An expression or a view that calls a function
// needs no check, because it cannot exist without that function.
func needsFunctions(o engine.Object) bool {
	switch o := o.(type) {
	case *engine.Function:
		return true
	case *engine.Table:
		return len(o.Triggers) > 0
	}
	return false
}

// usesFunctions reports whether any object of a store requires FunctionsFormat.
func usesFunctions(s *engine.Store) bool {
	return anyObject(s, engine.FunctionParts, needsFunctions) || anyObject(s, engine.TableParts, needsFunctions)
}

// writesFunctions reports whether an entry requires FunctionsFormat.
func writesFunctions(e Entry) bool {
	return slices.ContainsFunc(writesOf(e), func(w engine.Write) bool {
		switch w := w.(type) {
		case *engine.Put:
			return needsFunctions(w.Object)
		case *engine.Drop:
			return w.Key.Class == engine.ClassFunction
		}
		return false
	})
}

func intoFloat(x field, dst *float32) error {
	var bits uint32
	err := into(x, &bits)
	*dst = math.Float32frombits(bits)
	return err
}

func appendFunction(b []byte, o *engine.Function) []byte {
	b = appendUint(b, 1, uint64(o.OID))
	b = appendUint(b, 2, uint64(o.Schema))
	b = appendString(b, 3, o.Name)
	b = appendUint(b, 4, uint64(o.Owner))
	b = appendACL(b, 5, o.ACL)
	b = appendUint(b, 6, o.Version)
	b = appendString(b, 7, o.Language)
	b = appendString(b, 8, o.Body)
	b = appendString(b, 9, o.Binary)
	b = appendBool(b, 10, o.Procedure)
	b = appendUint(b, 11, uint64(o.Volatility))
	b = appendUint(b, 12, uint64(o.Parallel))
	b = appendBool(b, 13, o.Strict)
	b = appendBool(b, 14, o.SecurityDefiner)
	b = appendBool(b, 15, o.Leakproof)
	b = appendUint(b, 16, uint64(math.Float32bits(o.Cost)))
	b = appendUint(b, 17, uint64(math.Float32bits(o.Rows)))
	b = appendAll(b, 18, o.Settings, appendParameter)
	b = appendAll(b, 19, o.Params, appendFunctionParam)
	b = appendUint(b, 20, uint64(o.Result))
	b = appendBool(b, 21, o.ReturnsSet)
	if o.Standard != nil {
		b = appendMessage(b, 22, func(b []byte) []byte { return appendView(b, o.Standard) })
	}
	return b
}

func decodeFunction(b []byte, o *engine.Function) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &o.OID)
		case 2:
			return into(x, &o.Schema)
		case 3:
			return x.string(&o.Name)
		case 4:
			return into(x, &o.Owner)
		case 5:
			return readACL(x, &o.ACL)
		case 6:
			return x.uint(&o.Version)
		case 7:
			return x.string(&o.Language)
		case 8:
			return x.string(&o.Body)
		case 9:
			return x.string(&o.Binary)
		case 10:
			return x.bool(&o.Procedure)
		case 11:
			return into(x, &o.Volatility)
		case 12:
			return into(x, &o.Parallel)
		case 13:
			return x.bool(&o.Strict)
		case 14:
			return x.bool(&o.SecurityDefiner)
		case 15:
			return x.bool(&o.Leakproof)
		case 16:
			return intoFloat(x, &o.Cost)
		case 17:
			return intoFloat(x, &o.Rows)
		case 18:
			return repeated(x, &o.Settings, decodeParameter)
		case 19:
			return repeated(x, &o.Params, decodeFunctionParam)
		case 20:
			return into(x, &o.Result)
		case 21:
			return x.bool(&o.ReturnsSet)
		case 22:
			o.Standard = &engine.View{}
			return embedded(x, func(b []byte) error { return decodeView(b, o.Standard) })
		}
		return errUnknownField
	})
}

func appendFunctionParam(b []byte, o *engine.FunctionParam) []byte {
	b = appendString(b, 1, o.Name)
	b = appendUint(b, 2, uint64(o.Type))
	b = appendUint(b, 3, uint64(o.Mode))
	return appendString(b, 4, o.Default)
}

func decodeFunctionParam(b []byte, o *engine.FunctionParam) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return x.string(&o.Name)
		case 2:
			return into(x, &o.Type)
		case 3:
			return into(x, &o.Mode)
		case 4:
			return x.string(&o.Default)
		}
		return errUnknownField
	})
}

func appendTrigger(b []byte, o *engine.Trigger) []byte {
	b = appendUint(b, 1, uint64(o.OID))
	b = appendString(b, 2, o.Name)
	b = appendUint(b, 3, uint64(o.Function))
	b = appendUint(b, 4, uint64(o.Type))
	b = appendUint(b, 5, uint64(o.Enabled))
	b = appendNumbers(b, 6, o.Columns)
	b = appendString(b, 7, o.When)
	b = appendNumbers(b, 8, o.WhenColumns)
	return appendAll(b, 9, o.Args, func(b []byte, s *string) []byte { return append(b, *s...) })
}

func decodeTrigger(b []byte, o *engine.Trigger) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &o.OID)
		case 2:
			return x.string(&o.Name)
		case 3:
			return into(x, &o.Function)
		case 4:
			return into(x, &o.Type)
		case 5:
			return into(x, &o.Enabled)
		case 6:
			return repeatedNumber(x, &o.Columns)
		case 7:
			return x.string(&o.When)
		case 8:
			return repeatedNumber(x, &o.WhenColumns)
		case 9:
			return repeated(x, &o.Args, func(b []byte, s *string) error { *s = string(b); return nil })
		}
		return errUnknownField
	})
}
