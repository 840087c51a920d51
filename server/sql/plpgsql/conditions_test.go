package plpgsql

import (
	"testing"

	"seqd/protocol/sqlstate"
)

// TestHandlerConditions checks which errors a handler catches, according to "Trapping Errors" in the PostgreSQL manual.
// If OTHERS caught query_canceled, a loop around a handler could be neither canceled nor timed out.
func TestHandlerConditions(t *testing.T) {
	for _, test := range []struct {
		when   []string
		raised string
		caught bool
	}{
		{[]string{"others"}, "division_by_zero", true},
		{[]string{"others"}, "raise_exception", true},
		{[]string{"others"}, "lock_not_available", true},
		{[]string{"others"}, "query_canceled", false},
		{[]string{"others"}, "assert_failure", false},
		{[]string{"query_canceled"}, "query_canceled", true},
		{[]string{"assert_failure"}, "assert_failure", true},
		{[]string{"others", "query_canceled"}, "query_canceled", true},
		{[]string{"division_by_zero"}, "division_by_zero", true},
		{[]string{"division_by_zero"}, "numeric_value_out_of_range", false},
		{[]string{"division_by_zero"}, "data_exception", false},
		{[]string{"unique_violation", "division_by_zero"}, "division_by_zero", true},
		// The name of a class matches every error of that class.
		{[]string{"data_exception"}, "division_by_zero", true},
		{[]string{"data_exception"}, "unique_violation", false},
		{[]string{"operator_intervention"}, "query_canceled", true},
	} {
		var h handler
		for _, name := range test.when {
			h.conditions = append(h.conditions, codeNamed(t, name))
		}
		if got := h.catches(codeNamed(t, test.raised)); got != test.caught {
			t.Errorf("WHEN %s catches %s: got %v, want %v", test.when, test.raised, got, test.caught)
		}
	}
}

func codeNamed(t *testing.T, name string) sqlstate.Code {
	t.Helper()

	if name == "others" {
		return conditionOthers
	}

	code, err := codeOf(name)
	if err != nil {
		t.Fatal(err)
	}

	return code
}
