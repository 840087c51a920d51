package console

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
)

// ringMax is how many events a Ring keeps. A new one takes the place of the oldest.
const ringMax = 50

// Event is a line of the log that the page shows.
type Event struct {
	Time    time.Time
	Level   slog.Level
	Text    string
	Details string
	Times   int // how often it has come in a row; Time is that of the last one
}

// Ring keeps the last events that are worth a look: warnings, errors, and whatever a part of the
// server logs whose logger was made by Tell. The audit log is left out: it has names that somebody
// typed, and people type passwords there.
type Ring struct {
	mu     sync.Mutex
	events []Event
}

// Tell returns a logger that writes to where the other one does, and tells the Ring of all lines
// from a level on. The level of the other logger does not matter for that.
func (r *Ring) Tell(logger *slog.Logger, from slog.Level) *slog.Logger {
	inner := logger.Handler()
	if t, ok := inner.(*tap); ok {
		inner = t.Handler
	}
	return slog.New(&tap{Handler: inner, ring: r, from: from})
}

// Events returns the events, the newest first.
func (r *Ring) Events() []Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := slices.Clone(r.events)
	slices.Reverse(all)
	return all
}

func (r *Ring) add(e Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.events); n > 0 {
		last := &r.events[n-1]
		if last.Text == e.Text && last.Details == e.Details && last.Level == e.Level {
			last.Time, last.Times = e.Time, last.Times+1
			return
		}
		if n == ringMax {
			r.events = slices.Delete(r.events, 0, 1)
		}
	}
	r.events = append(r.events, e)
}

// tap is a Handler that passes everything on, and some of it to a Ring.
type tap struct {
	slog.Handler
	ring  *Ring
	from  slog.Level
	attrs []slog.Attr
}

// Enabled implements slog.Handler.
func (t *tap) Enabled(ctx context.Context, l slog.Level) bool {
	return l >= t.from || t.Handler.Enabled(ctx, l)
}

// Handle implements slog.Handler.
func (t *tap) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= t.from && r.Message != "audit" {
		t.ring.add(Event{Time: r.Time, Level: r.Level, Text: r.Message, Details: t.details(r), Times: 1})
	}
	if !t.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return t.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (t *tap) WithAttrs(attrs []slog.Attr) slog.Handler {
	next := *t
	next.Handler, next.attrs = t.Handler.WithAttrs(attrs), append(slices.Clip(t.attrs), attrs...)
	return &next
}

// WithGroup implements slog.Handler. The page shows no groups.
func (t *tap) WithGroup(name string) slog.Handler {
	next := *t
	next.Handler = t.Handler.WithGroup(name)
	return &next
}

// detailMax is how much of a value the page shows.
const detailMax = 300

func (t *tap) details(r slog.Record) string {
	var all []string
	add := func(a slog.Attr) bool {
		if a.Key != "part" && a.Key != "stack" {
			all = append(all, a.Key+" "+shorten(fmt.Sprint(a.Value.Resolve()), detailMax))
		}
		return true
	}
	for _, a := range t.attrs {
		add(a)
	}
	r.Attrs(add)
	return strings.Join(all, ", ")
}
