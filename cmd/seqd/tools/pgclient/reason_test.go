package pgclient

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

func TestReasonKeepsTheDetailOfAnUnknownOutcome(t *testing.T) {
	for code, want := range map[string]string{
		"40003": "stopped (SQLSTATE 40003). The change is committed",
		"57014": "stopped (SQLSTATE 57014)",
	} {
		got := Reason(&pgconn.PgError{Code: code, Message: "stopped", Detail: "The change is committed."})
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
