package pgtypes

import (
	"errors"
	"strings"
	"testing"
)

// The work for a chain of operators is quadratic, so its length has a limit. Each chain counts separately.
func TestJsonpathChains(t *testing.T) {
	for _, operand := range []string{"$ + ", "$ * ", "$ == 1 && ", "$ == 1 || "} {
		chain := func(operators int) string {
			return strings.Repeat(operand, operators) + strings.TrimRight(operand, " +*&|")
		}

		if _, err := ParseText(jsonpath, chain(maxNesting)); err != nil {
			t.Errorf("%q at the limit: %v", operand, err)
		}
		if _, err := ParseText(jsonpath, chain(maxNesting+1)); !errors.Is(err, ErrUnsupportedInput) {
			t.Errorf("%q above the limit: got %v", operand, err)
		}
	}

	sum := strings.Repeat("$ + ", maxNesting) + "$"
	if _, err := ParseText(jsonpath, sum+" == "+sum); err != nil {
		t.Errorf("two chains: %v", err)
	}
}
