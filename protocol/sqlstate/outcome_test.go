package sqlstate

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

func TestUnknownOutcomeSurvivesWrapping(t *testing.T) {
	unknown := UnknownOutcome(context.Canceled)
	for name, err := range map[string]error{
		"itself":        unknown,
		"fmt.Errorf":    fmt.Errorf("while committing: %w", unknown),
		"another code":  Errorf(CannotConnectNow, "no leader: %w", unknown),
		"joined":        errors.Join(New(QueryCanceled, "canceled"), unknown),
		"unknown twice": UnknownOutcome(unknown),
	} {
		if got := OutcomeOf(err); got != Unknown {
			t.Errorf("%s: outcome %d, want Unknown", name, got)
		}
		if got := CodeOf(err); got != StatementCompletionUnknown {
			t.Errorf("%s: a client would get %s, want 40003", name, got)
		}
		if errors.Is(err, context.Canceled) {
			t.Errorf("%s: the cause is visible to errors.Is", name)
		}
	}

	if OutcomeOf(nil) != Committed || OutcomeOf(New(QueryCanceled, "canceled")) != NotCommitted {
		t.Error("a definite outcome is reported as another one")
	}
}
