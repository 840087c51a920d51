package settings

import (
	"slices"
	"strings"

	"seqd/server/sql/parser"
)

// Acting describes the role under which a SECURITY DEFINER function runs. That role's privileges apply to SET, but
// the value of is_superuser does not change.
type Acting byte

// Values of Acting.
const (
	NotActing Acting = iota
	ActingAsUser
	ActingAsSuperuser
)

// Restore gives the named parameters their values from a savepoint, when a function with SET clauses returns. A
// parameter that the function has changed with a plain SET keeps the value of that SET.
func (s *Set) Restore(p Savepoint, names []string) {
	committed := p.values
	if p.inTransaction {
		committed = p.onCommit
	}

	for _, name := range names {
		key := strings.ToLower(name)
		was, _ := committed.get(key)

		e, ok := s.onCommit.get(key)
		if e == was {
			e, ok = p.values.get(key)
		}

		if ok {
			s.store(key, &e, true)
		} else {
			s.store(key, nil, true)
		}
	}
}

// checkExtraChecks is the hook for plpgsql.extra_warnings and plpgsql.extra_errors.
func checkExtraChecks(p *parameter, value, _ string) (string, error) {
	if strings.EqualFold(value, "all") || strings.EqualFold(value, "none") {
		return value, nil
	}

	words, err := parser.SplitIdentifierList(value)
	if err != nil {
		return "", p.invalid(value).WithDetail("List syntax is invalid.")
	}

	for _, word := range words {
		switch lower := strings.ToLower(word); {
		case lower == "all" || lower == "none":
			return "", p.invalid(value).WithDetail("Key word \"%s\" cannot be combined with other key words.", word)
		case !slices.Contains([]string{"shadowed_variables", "too_many_rows", "strict_multi_assignment"}, lower):
			return "", p.invalid(value).WithDetail("Unrecognized key word: \"%s\".", word)
		}
	}

	return value, nil
}
