package console

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"seqd/raftfsm/hold"
)

// ringMax is the number of events that a Ring keeps. A new event replaces the oldest.
const ringMax = 50

// Event is a message from the server log that the page shows.
type Event struct {
	Time    time.Time
	Level   slog.Level
	Text    string // The message as a sentence.
	Details string // Further sentences; may be empty.
	Times   int    // Number of consecutive repetitions; Time is the time of the last one.

	message, node string // The log message, and the node that it is about.
}

// Ring is a ring buffer of the most recent server log messages, which the page shows (see Ring.Tee). It omits audit
// messages. They contain login names, and users sometimes type their password as the name by mistake.
type Ring struct {
	mu     sync.Mutex
	events []Event
	ready  time.Time // When the server became ready; zero until then.
}

// The nodes of a cluster never start at the same moment, so a normal start logs that some are missing. The Ring forgets
// such a message if it came before startWindow had passed since the server became ready, and was resolved within
// startPatience. The server log keeps it.
const (
	startWindow   = 5 * time.Second
	startPatience = time.Minute
)

// resolves maps the message that ends a problem to the message that has reported it.
var resolves = map[string]string{
	"no longer waiting":       notReady,
	"cluster available again": "cluster unavailable",
	"node is reachable again": "node is unreachable",
}

const notReady = "not ready yet"

// Ready records that the server has begun to accept clients.
func (r *Ring) Ready(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ready = now
	r.events = slices.DeleteFunc(r.events, func(e Event) bool { return e.message == notReady })
}

// forgetStartProblem removes the problems of the start that an event resolves, and reports whether there were any.
func (r *Ring) forgetStartProblem(resolution Event) bool {
	problem, isResolution := resolves[resolution.message]
	if !isResolution {
		return false
	}

	before := len(r.events)
	r.events = slices.DeleteFunc(r.events, func(e Event) bool {
		atStart := r.ready.IsZero() || e.Time.Sub(r.ready) < startWindow
		return e.message == problem && e.node == resolution.node && atStart &&
			resolution.Time.Sub(e.Time) < startPatience
	})

	return len(r.events) < before
}

// Tee returns a logger that writes to the given logger and also adds messages to the Ring. The Ring receives all
// messages of at least the given level, even if the given logger discards them.
func (r *Ring) Tee(logger *slog.Logger, from slog.Level) *slog.Logger {
	inner := logger.Handler()
	if t, ok := inner.(*tap); ok {
		inner = t.Handler
	}
	return slog.New(&tap{Handler: inner, ring: r, from: from})
}

// Events returns the events, newest first.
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

	if r.forgetStartProblem(e) {
		return
	}

	for i := range r.events {
		if e.message == hold.EndedMessage && r.events[i].message == hold.ActiveMessage {
			r.events[i].Details = "" // The effect and the remedy no longer apply.
		}
	}

	if n := len(r.events); n > 0 {
		last := &r.events[n-1]
		if last.Text == e.Text && last.Details == e.Details && last.Level == e.Level {
			last.Time = e.Time
			last.Times++
			return
		}
		if n == ringMax {
			r.events = slices.Delete(r.events, 0, 1)
		}
	}

	r.events = append(r.events, e)
}

// tap is a slog.Handler that wraps another handler and copies some records to a Ring.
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
		e := Event{Time: r.Time, Level: r.Level, Times: 1, message: r.Message}
		fields := t.fields(r)
		e.Text, e.Details = describe(r.Message, fields)
		if i := slices.IndexFunc(fields, func(f field) bool { return f.key == "node" }); i >= 0 {
			e.node = fields[i].value
		}
		t.ring.add(e)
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

// WithGroup implements slog.Handler. The page ignores groups.
func (t *tap) WithGroup(name string) slog.Handler {
	next := *t
	next.Handler = t.Handler.WithGroup(name)
	return &next
}

// detailMax is the maximum length of an attribute value on the page, in bytes.
const detailMax = 300

// fields returns the attributes of a record that the page shows.
func (t *tap) fields(r slog.Record) (all []field) {
	add := func(a slog.Attr) bool {
		if a.Key != "part" && a.Key != "stack" {
			all = append(all, field{a.Key, shorten(fmt.Sprint(a.Value.Resolve()), detailMax)})
		}
		return true
	}

	for _, a := range t.attrs {
		add(a)
	}

	r.Attrs(add)
	return all
}
