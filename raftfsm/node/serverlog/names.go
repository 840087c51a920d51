package serverlog

import (
	"context"
	"fmt"
	"log/slog"

	"seqd/raftfsm/peer"
)

// WithNames returns a logger that writes to out, and replaces each node ID in a value by the node's name.
func WithNames(out *slog.Logger) *slog.Logger { return slog.New(names{out.Handler()}) }

type names struct{ slog.Handler }

// Handle implements slog.Handler.
func (h names) Handle(ctx context.Context, r slog.Record) error {
	named := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		if kind := a.Value.Kind(); kind == slog.KindString || kind == slog.KindAny {
			text := fmt.Sprintf("%+v", a.Value.Any())
			if short := peer.WithNames(text); short != text {
				a.Value = slog.StringValue(short)
			}
		}
		named.AddAttrs(a)
	}

	return h.Handler.Handle(ctx, named)
}

// WithAttrs implements slog.Handler.
func (h names) WithAttrs(list []slog.Attr) slog.Handler { return names{h.Handler.WithAttrs(list)} }

// WithGroup implements slog.Handler.
func (h names) WithGroup(name string) slog.Handler { return names{h.Handler.WithGroup(name)} }
