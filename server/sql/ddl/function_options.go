package ddl

import (
	"slices"
	"strconv"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
)

// functionOptions holds the options of CREATE or ALTER FUNCTION by name, except for SET and RESET.
type functionOptions map[string]*parser.FunctionOption

// procedureOptions lists the options that a procedure can have.
var procedureOptions = []string{"as", "language", "transform", "security", "set"}

// applyFunctionOptions applies the options that do not depend on the language or the result of a function.
func (s *executor) applyFunctionOptions(f *engine.Function, list []parser.FunctionOption) (functionOptions, error) {
	options := functionOptions{}
	for i := range list {
		switch o := &list[i]; {
		case f.Procedure && !slices.Contains(procedureOptions, o.Name):
			return nil, errDefinition("invalid attribute in procedure definition").At(int(o.Pos))
		case options[o.Name] != nil:
			return nil, sqlstate.New(sqlstate.SyntaxError, "conflicting or redundant options").At(int(o.Pos))
		case o.Name != "set":
			options[o.Name] = o
		}
	}

	for i := range list {
		if err := s.applyFunctionOption(f, &list[i]); err != nil {
			return nil, err
		}
	}

	return options, nil
}

func (s *executor) applyFunctionOption(f *engine.Function, o *parser.FunctionOption) (err error) {
	switch o.Name {
	case "volatility":
		f.Volatility = o.Value[0]
	case "strict":
		f.Strict = o.Bool
	case "security":
		f.SecurityDefiner = o.Bool
	case "leakproof":
		f.Leakproof = o.Bool
		if o.Bool && !s.CurrentRole().Superuser {
			return namespace.Denied("only superuser can define a leakproof function")
		}
	case "parallel":
		if o.Value != "safe" && o.Value != "restricted" && o.Value != "unsafe" {
			return sqlstate.New(sqlstate.SyntaxError, "parameter \"parallel\" must be SAFE, RESTRICTED, or UNSAFE")
		}
		f.Parallel = o.Value[0]
	case "cost":
		f.Cost, err = positiveEstimate(o)
	case "rows":
		f.Rows, err = positiveEstimate(o)
	case "set":
		f.Settings, err = s.functionSetting(f.Settings, o.Set)
	case "window", "transform", "support":
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support the function option %s",
			strings.ToUpper(o.Name))
	}

	return err
}

func positiveEstimate(o *parser.FunctionOption) (float32, error) {
	n, err := strconv.ParseFloat(o.Value, 32)
	if err != nil || n <= 0 {
		return 0, sqlstate.Errorf(sqlstate.InvalidParameterValue, "%s must be positive", strings.ToUpper(o.Name))
	}
	return float32(n), nil
}

// setEstimates checks the option ROWS, and sets the defaults of COST and ROWS.
func setEstimates(f *engine.Function, options functionOptions) error {
	if options["rows"] != nil && !f.ReturnsSet {
		return sqlstate.New(sqlstate.InvalidParameterValue,
			"ROWS is not applicable when function does not return a set")
	}
	if f.Cost == 0 {
		f.Cost = f.DefaultCost()
	}
	if f.Rows == 0 && f.ReturnsSet {
		f.Rows = engine.DefaultFunctionRows
	}

	return nil
}

func settingAt(list []engine.Parameter, name string) int {
	return slices.IndexFunc(list, func(p engine.Parameter) bool { return strings.EqualFold(p.Name, name) })
}

// functionSetting returns the SET clauses of a function after one more SET or RESET. It does not modify list.
func (s *executor) functionSetting(
	list []engine.Parameter, v *parser.VariableSetStmt,
) (_ []engine.Parameter, err error) {
	var value string
	switch {
	case v.All:
		return nil, nil
	case v.Modes != nil || v.Name == "TRANSACTION" || v.Name == "SESSION CHARACTERISTICS" ||
		v.Name == "TRANSACTION SNAPSHOT":
		return nil, sqlstate.New(sqlstate.SyntaxError, "SET TRANSACTION is not allowed in a function's SET clause").
			At(int(v.Pos))
	case v.Default:
	case v.FromCurrent:
		_, value, err = s.ShowSetting(v.Name)
	default:
		value, err = s.FlattenSetArgs(v)
	}

	if err != nil {
		return nil, err
	}

	name, err := s.StorableSetting(v.Name, value, !v.Default)
	if err != nil {
		return nil, err
	}

	list = slices.Clone(list)
	switch i := settingAt(list, name); {
	case v.Default && i < 0:
	case v.Default:
		list = slices.Delete(list, i, i+1)
	case i < 0:
		list = append(list, engine.Parameter{Name: name, Value: value})
	default:
		list[i].Value = value
	}

	return list, nil
}
