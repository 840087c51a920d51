package engine

import (
	"strconv"
	"strings"

	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// OptionKind identifies an option of CREATE SEQUENCE or ALTER SEQUENCE.
type OptionKind byte

// Sequence options.
const (
	OptionAs OptionKind = iota
	OptionCache
	OptionCycle
	OptionIncrement
	OptionMaxValue
	OptionMinValue
	OptionOwnedBy
	OptionSequenceName
	OptionStart
	OptionRestart
	OptionLogged
	OptionUnlogged
	optionKinds
)

// Option is one sequence option as written in the statement.
type Option struct {
	Kind  OptionKind
	Value string // the numeric argument as written, or "" if there is none (RESTART, NO MAXVALUE)
	Cycle bool   // for OptionCycle: true for CYCLE, false for NO CYCLE
	// Type resolves the type name of the AS option. It is called only after the option list has been checked for
	// duplicates, so that errors are reported in the same order as in PostgreSQL.
	Type     func() (sequence.Type, error)
	OwnedBy  []string // the parts of the name after OWNED BY; {"none"} for NONE
	Position int      // position of the option in the statement, for error reports
}

// options holds a statement's options, indexed by kind. An option that was not specified is nil.
type options [optionKinds]*Option

// collect indexes the options by kind. It rejects duplicate options. It also rejects options that PostgreSQL's
// grammar allows but that are not valid in CREATE SEQUENCE and ALTER SEQUENCE.
func collect(list []Option) (options, error) {
	var o options
	for i := range list {
		opt := &list[i]
		switch opt.Kind {
		case OptionSequenceName:
			return o, sqlstate.New(sqlstate.SyntaxError, "invalid sequence option SEQUENCE NAME").At(opt.Position)
		case OptionLogged:
			return o, sqlstate.New(sqlstate.InternalError, "option \"logged\" not recognized")
		case OptionUnlogged:
			return o, sqlstate.New(sqlstate.InternalError, "option \"unlogged\" not recognized")
		}

		if o[opt.Kind] != nil {
			return o, sqlstate.New(sqlstate.SyntaxError, "conflicting or redundant options").At(opt.Position)
		}

		o[opt.Kind] = opt
	}

	return o, nil
}

// Definition holds the parameters and position of a sequence while options are being applied to it.
type Definition struct {
	Params    sequence.Params
	State     sequence.State
	Restarted bool // true if State comes from CREATE or RESTART; false if the position is unchanged
}

// CreateOptions resolves the options of CREATE SEQUENCE. The defaults, the checks, their order and the error
// messages match PostgreSQL's init_params.
func CreateOptions(list []Option) (Definition, error) {
	return resolve(Definition{}, list, true)
}

// AlterOptions applies the options of ALTER SEQUENCE to a definition. old.State must hold the last value actually
// allocated (the exact position), not the end of the reserved range (the replicated position).
func AlterOptions(old Definition, list []Option) (Definition, error) {
	old.Restarted = false
	return resolve(old, list, false)
}

func resolve(d Definition, list []Option, create bool) (Definition, error) {
	o, err := collect(list)
	if err != nil {
		return d, err
	}
	if create {
		d.Params.Type = sequence.BigInt
	}

	var resetMax, resetMin bool
	if o[OptionAs] != nil {
		typ, err := o[OptionAs].Type()
		if err != nil {
			return d, err
		}

		// If MINVALUE or MAXVALUE equals the limit of the old data type, reset it to the limit of the new data
		// type.
		resetMax = !create && d.Params.Max == d.Params.Type.Max()
		resetMin = !create && d.Params.Min == d.Params.Type.Min()
		d.Params.Type = typ
	}

	for _, step := range []func() error{
		func() error { return d.increment(o[OptionIncrement], create) },
		func() error { return d.cycle(o[OptionCycle]) },
		func() error { return d.maxValue(o[OptionMaxValue], create, resetMax) },
		func() error { return d.minValue(o[OptionMinValue], create, resetMin) },
		func() error { return d.start(o[OptionStart], create) },
		func() error { return d.restart(o[OptionRestart], create) },
		func() error { return d.cache(o[OptionCache], create) },
		func() error { return ownedBy(o[OptionOwnedBy]) },
	} {
		if err := step(); err != nil {
			return d, err
		}
	}

	return d, nil
}

func (d *Definition) increment(o *Option, create bool) error {
	if o != nil {
		v, err := o.int64()
		if err != nil {
			return err
		}
		if v == 0 {
			return invalid("INCREMENT must not be zero")
		}
		d.Params.Increment = v
		d.State.LogCount = 0
	} else if create {
		d.Params.Increment = 1
	}

	return nil
}

func (d *Definition) cycle(o *Option) error {
	if o != nil {
		d.Params.Cycle = o.Cycle
		d.State.LogCount = 0
	}
	return nil
}

func (d *Definition) maxValue(o *Option, create, reset bool) error {
	p := &d.Params
	if o != nil && o.Value != "" {
		v, err := o.int64()
		if err != nil {
			return err
		}
		p.Max = v
		d.State.LogCount = 0
	} else if create || o != nil || reset {
		p.Max = -1
		if p.Increment > 0 || reset {
			p.Max = p.Type.Max()
		}
		d.State.LogCount = 0
	}

	if p.Max < p.Type.Min() || p.Max > p.Type.Max() {
		return invalid("MAXVALUE (%d) is out of range for sequence data type %s", p.Max, p.Type)
	}

	return nil
}

func (d *Definition) minValue(o *Option, create, reset bool) error {
	p := &d.Params
	if o != nil && o.Value != "" {
		v, err := o.int64()
		if err != nil {
			return err
		}
		p.Min = v
		d.State.LogCount = 0
	} else if create || o != nil || reset {
		p.Min = 1
		if p.Increment < 0 || reset {
			p.Min = p.Type.Min()
		}
		d.State.LogCount = 0
	}

	if p.Min < p.Type.Min() || p.Min > p.Type.Max() {
		return invalid("MINVALUE (%d) is out of range for sequence data type %s", p.Min, p.Type)
	}
	if p.Min >= p.Max {
		return invalid("MINVALUE (%d) must be less than MAXVALUE (%d)", p.Min, p.Max)
	}

	return nil
}

func (d *Definition) start(o *Option, create bool) error {
	p := &d.Params
	if o != nil {
		v, err := o.int64()
		if err != nil {
			return err
		}
		p.Start = v
	} else if create {
		p.Start = p.Min
		if p.Increment < 0 {
			p.Start = p.Max
		}
	}

	return inBounds("START", p.Start, *p)
}

// restart applies the RESTART option, which sets the position. Without that option, it checks that the current
// position is within the new bounds. As in PostgreSQL, the out-of-bounds error mentions RESTART in both cases.
func (d *Definition) restart(o *Option, create bool) error {
	d.Restarted = o != nil || create
	switch {
	case o != nil && o.Value != "":
		v, err := o.int64()
		if err != nil {
			return err
		}
		d.State = sequence.State{LastValue: v}
	case o != nil || create:
		d.State = sequence.State{LastValue: d.Params.Start}
	}

	return inBounds("RESTART", d.State.LastValue, d.Params)
}

func (d *Definition) cache(o *Option, create bool) error {
	if o != nil {
		v, err := o.int64()
		if err != nil {
			return err
		}
		if v <= 0 {
			return invalid("CACHE (%d) must be greater than zero", v)
		}
		d.Params.Cache = v
		d.State.LogCount = 0
	} else if create {
		d.Params.Cache = 1
	}

	return nil
}

// ownedBy checks that the argument of OWNED BY is NONE or has the form table.column. The caller must look up the
// column.
func ownedBy(o *Option) error {
	if o == nil || len(o.OwnedBy) > 1 || o.OwnedBy[0] == "none" {
		return nil
	}
	return sqlstate.New(sqlstate.SyntaxError, "invalid OWNED BY option").
		WithHint("Specify OWNED BY table.column or OWNED BY NONE.")
}

func inBounds(what string, v int64, p sequence.Params) error {
	switch {
	case v < p.Min:
		return invalid("%s value (%d) cannot be less than MINVALUE (%d)", what, v, p.Min)
	case v > p.Max:
		return invalid("%s value (%d) cannot be greater than MAXVALUE (%d)", what, v, p.Max)
	}

	return nil
}

func invalid(format string, args ...any) error {
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, format, args...)
}

// int64 parses the option's argument like PostgreSQL's int8in, with the same errors.
func (o *Option) int64() (int64, error) {
	v, err := strconv.ParseInt(o.Value, 10, 64)
	if err == nil {
		return v, nil
	}
	if strings.Trim(o.Value, "+-0123456789") == "" {
		return 0, sqlstate.Errorf(sqlstate.NumericValueOutOfRange,
			"value \"%s\" is out of range for type bigint", o.Value)
	}

	return 0, sqlstate.Errorf(sqlstate.InvalidTextRepresentation,
		"invalid input syntax for type bigint: \"%s\"", o.Value)
}
