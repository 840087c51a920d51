// Package audit writes the audit log, which records refused logins, privilege changes, schema changes, and
// sequences that were moved backward. Each event is one structured log line with the message "audit" and an "event"
// attribute that holds its Kind, so that events are easy to search for and count.
//
// Names come from clients and may contain any characters. To prevent log injection, they appear only in attributes,
// which slog's handlers quote, and never in the message. Events never contain a password or a verifier.
//
// # Fields
//
// The event of a change is logged at commit, unless the object is temporary. It has these fields:
//   - role, session_role, login, database, address and pid identify the session (see [Actor]).
//   - action, object, old and new describe the change (see [Change]). After a failover, setval can show old=unknown.
//   - outcome is present, with the value "unknown", only if the commit may or may not have succeeded.
//
// A [LoginRefused] event has role, database, address and error. Where they apply, it also has these fields:
//   - sqlstate and detail belong to the error.
//   - reason gives details that are withheld from the client.
//   - hba_line is the line of the matching rule. If that rule is in an included file, hba_file names the file.
//
// An [AccessRefused] event has address, port ("admin" or "cluster"), system_user and error. It is logged at most once
// a minute for each user and port, and its field times counts the attempts.
package audit

import (
	"context"
	"log/slog"

	"seqd/protocol/connstring"
)

// Kind identifies the type of an event.
type Kind string

// Event kinds.
const (
	LoginRefused Kind = "login refused"
	// access to a non-SQL port (for cluster traffic, admin commands or profiling)
	AccessRefused   Kind = "access refused"
	PrivilegeChange Kind = "privilege change"
	Definition      Kind = "definition"
	MovedBack       Kind = "sequence moved back"
)

// Actor identifies the user and the connection that caused an event.
type Actor struct {
	// The three roles of a session:
	//   - Role is current_user, whose privileges applied. SET ROLE changes it.
	//   - SessionRole is session_user. A superuser can change it with SET SESSION AUTHORIZATION.
	//   - Login is the role that authenticated.
	Role, SessionRole, Login string
	Database                 string
	Address                  string // client address without the port; "[local]" for a Unix socket
	PID                      uint32 // the session's process ID; 0 if the session has not started
}

// Event is one entry in the audit log.
type Event struct {
	Kind Kind
	Actor
	Change  Change
	Details []slog.Attr
}

// Change describes a change to an object. The zero value means that the event changed no object.
type Change struct {
	Action string // for example CREATE, ALTER, DROP or setval
	Object string // the object's kind and name
	// Old and New list the changed properties as name=value pairs, in a fixed order.
	Old, New string
}

// Sink receives events. Record must be fast and safe for concurrent use.
type Sink interface {
	Record(Event)
}

// message is the message of every event.
const message = "audit"

// Log is a Sink that writes to a logger. Refusals are logged as warnings, and other events at level Info.
type Log struct{ Logger *slog.Logger }

// Record implements Sink.
func (l Log) Record(e Event) {
	level := slog.LevelInfo
	if e.Kind == LoginRefused || e.Kind == AccessRefused {
		level = slog.LevelWarn
	}

	attrs := make([]slog.Attr, 0, 12+len(e.Details))
	attrs = append(attrs, slog.String("event", string(e.Kind)))
	if e.Kind == AccessRefused { // these events have no role or database
		attrs = append(attrs, slog.String("address", e.Address))
	} else {
		attrs = appendActor(attrs, e.Actor)
	}

	if c := e.Change; c.Object != "" {
		attrs = append(attrs, slog.String("action", c.Action), slog.String("object", c.Object),
			slog.String("old", c.Old), slog.String("new", c.New))
	}

	attrs = append(attrs, e.Details...)

	// A misconfigured client may send its connection string as the name of a database or a role.
	if e.Kind == LoginRefused {
		for i, a := range attrs {
			if hidden := connstring.HideInName(a.Value.String()); hidden != a.Value.String() {
				attrs[i].Value = slog.StringValue(hidden)
			}
		}
	}

	l.Logger.LogAttrs(context.Background(), level, message, attrs...)
}

// IsChange reports whether a record of the server log is the event of a change. Refusals are not, because any
// unauthenticated peer can cause them.
func IsChange(r slog.Record) bool { return r.Message == message && r.Level == slog.LevelInfo }

func appendActor(attrs []slog.Attr, a Actor) []slog.Attr {
	attrs = append(attrs, slog.String("role", a.Role))
	if a.PID != 0 {
		attrs = append(attrs, slog.String("session_role", a.SessionRole), slog.String("login", a.Login))
	}

	attrs = append(attrs, slog.String("database", a.Database), slog.String("address", a.Address))
	if a.PID != 0 {
		attrs = append(attrs, slog.Uint64("pid", uint64(a.PID)))
	}

	return attrs
}
