package audit

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

// TestLine checks that each event produces exactly one log line, whatever characters the names contain.
func TestLine(t *testing.T) {
	for _, newHandler := range []func(*bytes.Buffer) slog.Handler{
		func(b *bytes.Buffer) slog.Handler { return slog.NewTextHandler(b, nil) },
		func(b *bytes.Buffer) slog.Handler { return slog.NewJSONHandler(b, nil) },
	} {
		var b bytes.Buffer
		log := Log{slog.New(newHandler(&b))}
		log.Record(Event{Kind: LoginRefused, Role: "a\nb", Database: "\x1b[2J", Address: "192.0.2.1"})
		log.Record(Event{
			Kind: MovedBack,
			Role: "joe", PID: 7,
			Change: Change{
				Action: "setval",
				Object: "sequence public.\"a\nb\"",
				Old:    "last_value=7",
				New:    "last_value=1",
			},
		})

		lines := strings.Split(strings.TrimSuffix(b.String(), "\n"), "\n")
		if len(lines) != 2 || strings.Contains(b.String(), "\x1b") {
			t.Fatalf("%q", lines)
		}

		for i, wants := range [][]string{
			{"WARN", "audit", "login refused", `a\nb`, "192.0.2.1"},
			{"INFO", "audit", "sequence moved back", "joe", `public.\"a\nb\"`, "last_value=7", "setval"},
		} {
			for _, want := range wants {
				if !strings.Contains(lines[i], want) {
					t.Errorf("%q is not in %s", want, lines[i])
				}
			}
		}
	}
}

func TestConnectionStringAsDatabase(t *testing.T) {
	var b bytes.Buffer
	Log{slog.New(slog.NewTextHandler(&b, nil))}.Record(Event{
		Kind: LoginRefused,
		Role: "joe", Database: "postgres://joe:Hunter2@h/db",
	})
	if !strings.Contains(b.String(), "database=postgres://joe:xxxxx@h/db") {
		t.Errorf("the log has %s", &b)
	}
}
