package feed

import (
	"log/slog"
	"strings"
	"testing"
)

// TestBackgroundFailureIsLogged checks that the log names the real cause if a background job fails. The polls only
// report that the sequence is locked.
func TestBackgroundFailureIsLogged(t *testing.T) {
	var log strings.Builder
	f := New(Options{From: "host=127.0.0.1 port=invalid", Log: slog.New(slog.NewTextHandler(&log, nil))})
	f.assignInBackground(t.Context(), planned(newSourceState(), nil, one(serial(1, "s", 5))))

	for _, want := range []string{"level=WARN", "sequence=public.s", "port"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q: %s", want, &log)
		}
	}
}
