package query

import (
	"slices"

	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

// candidate is a function or operator that a name and a number of arguments could mean.
type candidate struct {
	fn   *builtin.Function
	op   *builtin.Operator
	args []pgtypes.OID // declared types, expanded to the call's arguments
	// variadic is set if the variadic parameter was expanded to match the call's arguments.
	variadic bool
	defaults int // arguments that the call leaves to their defaults
}

// exactly reports whether args starts with exactly the types in inputs.
func exactly(args, inputs []pgtypes.OID) bool {
	return len(args) >= len(inputs) && slices.Equal(args[:len(inputs)], inputs)
}

// matching returns the candidates that accept the input types after implicit casts (func_match_argtypes).
func matching(list []candidate, inputs []pgtypes.OID) []candidate {
	var out []candidate
	for _, c := range list {
		if canCoerce(inputs, c.args[:len(inputs)], coerceImplicit) {
			out = append(out, c)
		}
	}

	return out
}

// choose applies PostgreSQL's preference rules in order until one candidate is left (func_select_candidate). It returns
// false if the call remains ambiguous.
func choose(list []candidate, inputs []pgtypes.OID) (candidate, bool) {
	unknowns := 0
	for _, t := range inputs {
		if t == pgtypes.Unknown {
			unknowns++
		}
	}

	// Keep the candidates with the most exact matches on known types.
	list = best(list, func(c candidate) int {
		n := 0
		for i, t := range inputs {
			if t != pgtypes.Unknown && c.args[i] == t {
				n++
			}
		}
		return n
	})
	if len(list) == 1 {
		return list[0], true
	}

	// Keep the candidates with the most exact matches, counting a conversion to a preferred type as a match.
	list = best(list, func(c candidate) int {
		n := 0
		for i, t := range inputs {
			if t != pgtypes.Unknown && (c.args[i] == t || isPreferred(category(t), c.args[i])) {
				n++
			}
		}
		return n
	})
	if len(list) == 1 {
		return list[0], true
	}
	if unknowns == 0 {
		return candidate{}, false
	}

	if narrowed, ok := byCategory(list, inputs); ok {
		list = narrowed
		if len(list) == 1 {
			return list[0], true
		}
	}

	return byKnownType(list, inputs, unknowns)
}

// isPreferred reports whether a type is the preferred one of its category (IsPreferredType).
func isPreferred(cat byte, t pgtypes.OID) bool { return category(t) == cat && preferred(t) }

// best keeps the candidates with the highest score.
func best(list []candidate, score func(candidate) int) []candidate {
	top := -1
	var out []candidate
	for _, c := range list {
		switch n := score(c); {
		case n > top:
			top = n
			out = append(out[:0:0], c)
		case n == top:
			out = append(out, c)
		}
	}

	return out
}

// byCategory narrows the candidates by choosing a type category for each unknown argument. It chooses the string
// category if any candidate accepts a string at that position. Otherwise all candidates must agree on the category.
func byCategory(list []candidate, inputs []pgtypes.OID) ([]candidate, bool) {
	cats := make([]byte, len(inputs))
	wantPreferred := make([]bool, len(inputs))
	for i, t := range inputs {
		if t != pgtypes.Unknown {
			continue
		}

		cat := byte(0)
		conflict := false
		pref := false
		for j, c := range list {
			k := category(c.args[i])
			p := preferred(c.args[i])
			switch {
			case j == 0:
				cat = k
				pref = p
			case k == cat:
				pref = pref || p
			case k == 'S':
				cat = k
				pref = p
			default:
				conflict = true
			}
		}

		if conflict && cat != 'S' {
			return nil, false
		}

		cats[i] = cat
		wantPreferred[i] = pref
	}

	var out []candidate
	for _, c := range list {
		keep := true
		for i, t := range inputs {
			if t != pgtypes.Unknown {
				continue
			}
			if category(c.args[i]) != cats[i] || (wantPreferred[i] && !preferred(c.args[i])) {
				keep = false
				break
			}
		}

		if keep {
			out = append(out, c)
		}
	}

	return out, len(out) > 0
}

// byKnownType chooses a candidate by assuming that the unknown arguments have the same type as the known ones. It
// applies only if all known arguments have one type.
func byKnownType(list []candidate, inputs []pgtypes.OID, unknowns int) (candidate, bool) {
	if unknowns == len(inputs) {
		return candidate{}, false
	}

	known := pgtypes.OID(pgtypes.Unknown)
	for _, t := range inputs {
		if t == pgtypes.Unknown {
			continue
		}
		if known == pgtypes.Unknown {
			known = t
		} else if known != t {
			return candidate{}, false
		}
	}

	supposed := make([]pgtypes.OID, len(inputs))
	for i := range supposed {
		supposed[i] = known
	}

	var found []candidate
	for _, c := range list {
		if canCoerce(supposed, c.args[:len(inputs)], coerceImplicit) {
			found = append(found, c)
		}
	}

	if len(found) == 1 {
		return found[0], true
	}

	return candidate{}, false
}
