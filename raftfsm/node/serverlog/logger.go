// Package serverlog writes what hashicorp/raft reports to the server log, in a form that is useful to an operator.
//
// The library repeats its warnings several times per second during every election and outage. [NewLogger] moves those
// messages to DEBUG level, and [Events] logs each such condition once when it starts and once when it ends.
package serverlog

import (
	"context"
	"io"
	"log"
	"log/slog"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftLogger adapts slog to the logger interface of hashicorp/raft. It downgrades the library's INFO messages to
// DEBUG level, because they interest only developers. It also downgrades the warnings listed in onlyForDebugging.
type raftLogger struct {
	out  *slog.Logger
	name string
	args []any
}

// NewLogger returns the logger for the named part of the library.
func NewLogger(out *slog.Logger, part string) hclog.Logger {
	return &raftLogger{out: out.With("part", part), name: part}
}

func level(l hclog.Level) slog.Level {
	switch {
	case l >= hclog.Error:
		return slog.LevelError
	case l == hclog.Warn:
		return slog.LevelWarn
	}

	return slog.LevelDebug
}

// Log implements hclog.Logger. Besides the messages in onlyForDebugging, it downgrades reports of a missing log entry
// to DEBUG level.
func (l *raftLogger) Log(at hclog.Level, msg string, args ...any) {
	if onlyForDebugging[msg] || reportsMissingEntry(msg, args) {
		at = hclog.Debug
	}
	if l.enabled(at) {
		l.out.Log(context.Background(), level(at), msg, args...)
	}
}

// reportsMissingEntry reports whether a message is about a missing log entry. That is normal when a node joins after
// compaction. The leader sends a snapshot instead.
func reportsMissingEntry(msg string, args []any) bool {
	return msg == "failed to get log" && slices.Contains(args, any(raft.ErrLogNotFound))
}

func (l *raftLogger) enabled(at hclog.Level) bool {
	return l.out.Enabled(context.Background(), level(at))
}

// Trace implements hclog.Logger.
func (l *raftLogger) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }

// Debug implements hclog.Logger.
func (l *raftLogger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }

// Info implements hclog.Logger.
func (l *raftLogger) Info(msg string, args ...any) { l.Log(hclog.Info, msg, args...) }

// Warn implements hclog.Logger.
func (l *raftLogger) Warn(msg string, args ...any) { l.Log(hclog.Warn, msg, args...) }

// Error implements hclog.Logger.
func (l *raftLogger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

// IsTrace implements hclog.Logger.
func (l *raftLogger) IsTrace() bool { return false }

// IsDebug implements hclog.Logger.
func (l *raftLogger) IsDebug() bool { return l.enabled(hclog.Debug) }

// IsInfo implements hclog.Logger.
func (l *raftLogger) IsInfo() bool { return l.enabled(hclog.Info) }

// IsWarn implements hclog.Logger.
func (l *raftLogger) IsWarn() bool { return l.enabled(hclog.Warn) }

// IsError implements hclog.Logger.
func (l *raftLogger) IsError() bool { return l.enabled(hclog.Error) }

// ImpliedArgs implements hclog.Logger.
func (l *raftLogger) ImpliedArgs() []any { return l.args }

// With implements hclog.Logger.
func (l *raftLogger) With(args ...any) hclog.Logger {
	out := l.out.With(args...)
	implied := append([]any{}, l.args...)
	implied = append(implied, args...)
	return &raftLogger{out: out, name: l.name, args: implied}
}

// Name implements hclog.Logger.
func (l *raftLogger) Name() string { return l.name }

// Named implements hclog.Logger.
func (l *raftLogger) Named(name string) hclog.Logger { return l.ResetNamed(l.name + "." + name) }

// ResetNamed implements hclog.Logger.
func (l *raftLogger) ResetNamed(name string) hclog.Logger {
	return &raftLogger{out: l.out, name: name, args: l.args}
}

// SetLevel implements hclog.Logger. It does nothing, because the slog handler controls the level.
func (l *raftLogger) SetLevel(hclog.Level) {}

// GetLevel implements hclog.Logger.
func (l *raftLogger) GetLevel() hclog.Level {
	for at := hclog.Debug; at < hclog.Error; at++ {
		if l.enabled(at) {
			return at
		}
	}
	return hclog.Error
}

// StandardLogger implements hclog.Logger.
func (l *raftLogger) StandardLogger(o *hclog.StandardLoggerOptions) *log.Logger {
	return log.New(l.StandardWriter(o), "", 0)
}

// StandardWriter implements hclog.Logger.
func (l *raftLogger) StandardWriter(*hclog.StandardLoggerOptions) io.Writer {
	return slog.NewLogLogger(l.out.Handler(), slog.LevelDebug).Writer()
}

// onlyForDebugging lists the warnings of hashicorp/raft that seqd downgrades to DEBUG level. Some of them duplicate
// a clearer message from seqd. The others accompany every leader change and are useful only for debugging
// elections.
var onlyForDebugging = map[string]bool{
	"failed to contact": true,
	"failed to contact quorum of nodes, stepping down":           true,
	"found temporary snapshot":                                   true, // The snapshot is still being written.
	"failed to heartbeat to":                                     true,
	"failed to appendEntries to":                                 true,
	"failed to make requestVote RPC":                             true,
	"failed to decode incoming command":                          true,
	"failed to flush response":                                   true,
	"heartbeat timeout reached, starting election":               true,
	"Election timeout reached, restarting election":              true,
	"new leader elected, stepping down":                          true,
	"peer has newer term, stopping replication":                  true,
	"appendEntries rejected, sending older logs":                 true,
	"previous log term mis-match":                                true,
	"failed to get previous log":                                 true,
	"clearing log suffix":                                        true,
	"rejecting vote request since we have a leader":              true,
	"rejecting vote request since our last term is greater":      true,
	"rejecting vote request since our last index is greater":     true,
	"rejecting pre-vote request since we have a leader":          true,
	"rejecting pre-vote request since our last term is greater":  true,
	"rejecting pre-vote request since our last index is greater": true,
	"duplicate requestVote from":                                 true,
	"not part of stable configuration, aborting election":        true,

	"heartbeat timeout reached, not part of a stable configuration or a non-voter, " +
		"not triggering a leader election": true,
}
