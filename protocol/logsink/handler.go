package logsink

import (
	"context"
	"io"
	"log/slog"
)

// Format returns a handler that formats records and writes them to w.
type Format func(w io.Writer) slog.Handler

// Text is the Format of slog.TextHandler with the default options.
func Text(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) }

// Logger returns a logger that writes to the Sink, which from now on reports dropped lines in the same format. A
// record has the priority Essential if that function, which may be nil, returns true. Otherwise its level decides.
func (s *Sink) Logger(format Format, essential func(slog.Record) bool) *slog.Logger {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.format = format

	return slog.New(handler{sink: s, format: format, levels: format(io.Discard), essential: essential})
}

// handler creates a handler for each record. The handlers of package slog hold a mutex while they write, so with a
// shared one, every caller would also sit out the waits of the others.
type handler struct {
	sink      *Sink
	format    Format
	levels    slog.Handler // Only answers Enabled.
	essential func(slog.Record) bool
}

// Enabled implements slog.Handler.
func (h handler) Enabled(ctx context.Context, l slog.Level) bool { return h.levels.Enabled(ctx, l) }

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	priority := Ordinary
	switch {
	case h.essential != nil && h.essential(r):
		priority = Essential
	case r.Level >= slog.LevelWarn:
		priority = Warning
	}

	return h.format(h.sink.At(priority)).Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	format := h.format
	h.format = func(w io.Writer) slog.Handler { return format(w).WithAttrs(attrs) }
	return h
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	format := h.format
	h.format = func(w io.Writer) slog.Handler { return format(w).WithGroup(name) }
	return h
}
