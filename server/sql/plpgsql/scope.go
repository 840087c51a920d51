package plpgsql

// scope holds the names that a function, a block or a loop declares. It also identifies that block or loop as the
// target of EXIT and CONTINUE.
type scope struct {
	outer  *scope
	label  string
	isLoop bool
	names  map[string]declaration
}

// declaration binds a name to a variable. A variable has several names if it has aliases.
type declaration struct {
	variable *variable
	order    int // number of names that the function had declared before this one
}

// visible is the set of names that can be used at one point of a function. A default expression cannot use the
// variables that its block declares later.
type visible struct {
	scope    *scope
	declared int
}

// lookup resolves a dotted name. An unqualified name is tried before a label, starting with the innermost scope. The
// variable of the result is nil if there is no match.
func (v visible) lookup(names []string) reference {
	for s := v.scope; s != nil; s = s.outer {
		if r := v.lookupIn(s, names); r.variable != nil {
			return r
		}
		if len(names) > 1 && s.label == names[0] {
			if r := v.lookupIn(s, names[1:]); r.variable != nil {
				return r
			}
		}
	}

	return reference{}
}

func (v visible) lookupIn(s *scope, names []string) reference {
	d, ok := s.names[names[0]]
	switch {
	case !ok || d.order >= v.declared:
	case len(names) == 1:
		return reference{variable: d.variable}
	case len(names) == 2 && d.variable.isRow():
		return reference{variable: d.variable, field: names[1]}
	}

	return reference{}
}

// labeled returns the innermost scope with the given label, or nil.
func (s *scope) labeled(label string) *scope {
	for s != nil && s.label != label {
		s = s.outer
	}
	return s
}

// innermostLoop returns the scope of the innermost loop, or nil.
func (s *scope) innermostLoop() *scope {
	for s != nil && !s.isLoop {
		s = s.outer
	}
	return s
}
