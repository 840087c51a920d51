package testserver

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
)

// TestLogIsShownAsText checks that the user sees what the server would have logged with --log-format=text.
func TestLogIsShownAsText(t *testing.T) {
	var asJSON, want, got strings.Builder
	logger := slog.New(slog.NewMultiHandler(slog.NewJSONHandler(&asJSON, nil), slog.NewTextHandler(&want, nil)))
	logger.Info("statement", "pid", int64(1)<<60, "statement", "select $2,\n\t'\"ü<'",
		slog.Group("parameters", "$2", "", "$10", "{}"))
	logger.With("file", "a b.sql").Warn("failed", "error", errors.New("x=1"), "names", []string{"a", "b"}, "level", 0.5)

	const plain = "seqd: a fatal error\n{\n"
	log := &serverLog{requested: []string{"statement"}, out: &got}
	for line := range strings.Lines(asJSON.String() + plain) {
		log.read(strings.TrimSuffix(line, "\n"))
	}

	if got := got.String() + log.text() + "\n"; got != want.String()+plain {
		t.Errorf("got:\n%s\nwant:\n%s", got, want.String()+plain)
	}
}
