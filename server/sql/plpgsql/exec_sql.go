package plpgsql

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// modifiesRows reports whether a command tag belongs to a statement that changes rows.
func modifiesRows(tag string) bool {
	return tag == "INSERT" || tag == "UPDATE" || tag == "DELETE" || tag == "MERGE"
}

func (s *sqlStatement) exec(f *frame) (flow, error) {
	r, err := f.start(&s.command)
	if err != nil {
		return flowNext, err
	}
	defer r.close()

	returnsRows := r.Columns() != nil
	switch {
	case s.into != nil && !returnsRows:
		return flowNext, sqlstate.New(sqlstate.SyntaxError, "INTO used with a command that cannot return data")
	case s.into != nil:
		err = s.assignInto(f, &r)
	case returnsRows:
		if err = r.drain(); err == nil && !s.dynamic {
			err = errNoDestination(r.Tag())
		}
	}

	if err != nil {
		return flowNext, err
	}

	f.rowCount = r.Count()
	if !s.dynamic && (modifiesRows(r.Tag()) || (returnsRows && r.Tag() == "SELECT")) {
		f.setFound(f.rowCount > 0)
	}

	return flowNext, nil
}

func errNoDestination(tag string) error {
	e := sqlstate.New(sqlstate.SyntaxError, "query has no destination for result data")
	if tag == "SELECT" {
		e.Hint = "If you want to discard the results of a SELECT, use PERFORM instead."
	}
	return e
}

// assignInto assigns the first row to the targets of INTO. It reads a second row only if that row would be an error
// or a warning, because reading it can call nextval.
func (s *sqlStatement) assignInto(f *frame, r *rows) error {
	row, err := r.next()
	if err != nil {
		return err
	}
	if row == nil && s.into.strict {
		return r.withParameters(sqlstate.New(noDataFound, "query returned no rows"))
	}

	row = slices.Clone(row)
	onlyOne := s.into.strict || (!s.dynamic && modifiesRows(r.Tag()))
	if extra, _ := extraCheck(f.s, "too_many_rows"); row != nil && (onlyOne || (extra != "" && !s.dynamic)) {
		if err := s.checkNoSecondRow(f, r, onlyOne); err != nil {
			return err
		}
	}

	if s.dynamic {
		if err := r.drain(); err != nil {
			return err
		}
	}

	return f.assignRow(s.into, rowOf(r.Columns()), row)
}

func (s *sqlStatement) checkNoSecondRow(f *frame, r *rows, isError bool) error {
	if row, err := r.next(); row == nil || err != nil {
		return err
	}

	e := r.withParameters(sqlstate.New(tooManyRows, "query returned more than one row"))
	if !s.dynamic {
		e.Hint = "Make sure the query returns a single row, or use LIMIT 1."
	}
	if isError {
		return e
	}

	return f.checkExtra("too_many_rows", e, false)
}

// withParameters lists the values of the query's variables in the DETAIL of e, if print_strict_params is on.
func (r *rows) withParameters(e *sqlstate.Error) *sqlstate.Error {
	f := r.frame
	if !f.program.printStrictParams {
		return e
	}

	var list []string
	add := func(name string, v typed) {
		text := "NULL"
		if !v.value.IsNull() {
			text, _ = f.s.Text(v.value, *v.typ) // The error that is being built matters more than this one.
			text = "'" + strings.ReplaceAll(sqlstate.Clip(text), "'", "''") + "'"
		}
		list = append(list, name+" = "+text)
	}

	for i, v := range r.using {
		add("$"+strconv.Itoa(i+1), v)
	}

	byDeclaration := func(a, b slot) int { return cmp.Compare(a.variable.index, b.variable.index) }
	for _, s := range slices.SortedStableFunc(slices.Values(r.plan.slots), byDeclaration) {
		if v, err := f.read(s.reference); err == nil {
			add(cmp.Or(s.field, s.variable.name), v)
		}
	}

	if list != nil {
		e = e.WithDetail("parameters: %s", strings.Join(list, ", "))
	}

	return e
}

func (s *perform) exec(f *frame) (flow, error) {
	r, err := f.open(s.query)
	if err != nil {
		return flowNext, err
	}
	defer r.close()

	if err := r.drain(); err != nil {
		return flowNext, err
	}

	f.rowCount = r.Count()
	f.setFound(f.rowCount > 0)
	return flowNext, nil
}

// startRows starts a command that must return rows.
func (f *frame) startRows(c *command) (rows, error) {
	r, err := f.start(c)
	if err == nil && r.Columns() == nil {
		r.close()
		err = sqlstate.Errorf(sqlstate.InvalidCursorDefinition, "cannot open %s query as cursor", r.Tag())
	}
	return r, err
}

func (s *callStatement) exec(f *frame) (flow, error) {
	r, err := f.open(s.query)
	if err != nil {
		return flowNext, err
	}
	defer r.close()

	if r.Columns() == nil {
		return flowNext, nil
	}

	targets, err := s.outputs(r.Procedure())
	if err != nil {
		return flowNext, err
	}

	var row []pgtypes.Value
	if row, err = r.next(); err != nil {
		return flowNext, err
	}

	return flowNext, f.assignRow(&into{list: targets}, rowOf(r.Columns()), row)
}

// outputs returns the variables that receive the output parameters of a procedure.
func (s *callStatement) outputs(procedure *engine.Function) (targets []reference, _ error) {
	for i, param := range procedure.Params {
		if !param.IsOutput() {
			continue
		}

		var target reference
		for j, a := range s.arguments {
			if (a.name == "" && j == i) || (a.name != "" && a.name == param.Name) {
				target = a.target
			}
		}

		if target.variable == nil {
			name := strconv.Itoa(i + 1)
			if param.Name != "" {
				name = `"` + param.Name + `"`
			}
			return nil, sqlstate.Errorf(sqlstate.SyntaxError,
				"procedure parameter %s is an output parameter but corresponding argument is not writable", name)
		}

		if target.variable.constant {
			return nil, errConstant(target.variable)
		}

		targets = append(targets, target)
	}

	return targets, nil
}
