package scalar

import (
	"math/big"
	"testing"

	"github.com/cockroachdb/apd/v3"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// TestLogarithmsAgree compares with apd, which is exact and slow.
func TestLogarithmsAgree(t *testing.T) {
	const digits = 60
	ctx := apd.BaseContext.WithPrecision(digits + 20)
	for _, text := range []string{
		"1", "2", "10", "0.7", "1.4142", "0.0001", "123456789.987654321", "1.0000000001", "0.99999", "5000",
	} {
		d, _, err := apd.NewFromString(text)
		if err != nil {
			t.Fatal(err)
		}

		x := floatOf(d, 400)
		for _, c := range []struct {
			name string
			got  *big.Float
			want func(*apd.Context, *apd.Decimal, *apd.Decimal) (apd.Condition, error)
		}{{"ln", lnFloat(nil, x, 300), (*apd.Context).Ln}, {"exp", expFloat(nil, x, 300), (*apd.Context).Exp}} {
			var want apd.Decimal
			if _, err := c.want(ctx, &want, d); err != nil {
				continue // beyond what apd computes
			}

			got, _, err := apd.NewFromString(c.got.Text('e', 80))
			if err != nil {
				t.Fatal(err)
			}

			short := apd.BaseContext.WithPrecision(digits)
			_, _ = short.Round(got, got)
			_, _ = short.Round(&want, &want)

			if got.Cmp(&want) != 0 {
				t.Errorf("%s(%s): %s, want %s", c.name, text, got, &want)
			}
		}
	}
}

// TestLogarithmsOfTinyNumbers computes results with a thousand digits, which a slow algorithm needs minutes for.
func TestLogarithmsOfTinyNumbers(t *testing.T) {
	tiny := pgtypes.NumericFromBig(big.NewInt(1), maxScale)
	for name, f := range map[string]func(*meter.Meter, *apd.Decimal) (*apd.Decimal, error){
		"ln": lnNumeric, "exp": expNumeric,
	} {
		if got, err := f(nil, tiny); err != nil || pgtypes.NumericScale(got) != maxScale {
			t.Errorf("%s: %v %v", name, got, err)
		}
	}
}
