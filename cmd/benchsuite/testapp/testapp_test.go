package testapp

import (
	"context"
	"testing"

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

func TestSteps(t *testing.T) {
	dsn := "postgres://postgres@" + seqdserver.ForTest(t, seqdserver.Options{}).Addr() + "/postgres?sslmode=disable"
	options := []Options{{Protocol: Unnamed, Checks: true}, {}, {Protocol: Named}}
	for _, o := range testskip.Cases(t, options[:1], options) {
		a, err := Open(t.Context(), dsn, o)
		if err != nil {
			t.Fatal(err)
		}

		for i, step := range []func(context.Context) error{
			a.Migrate, a.RollBack, a.Truncate, a.RollBack, a.InNewDatabase, a.Introspect, a.Vacuum,
		} {
			if err := step(t.Context()); err != nil {
				t.Fatalf("%+v, step %d: %v", o, i, err)
			}
		}

		a.Close(t.Context())
	}
}
