package dumprules

import (
	"strings"

	"seqd/protocol/sqlstate"
)

const (
	skipHint = "To skip what seqd cannot load, and keep all sequences, start again with an empty database, and set " +
		"PGOPTIONS='-c seqd.skip_unsupported=on' in the environment of psql or pg_restore. For --init and the image, " +
		"set it for seqd init, seqd run, the ephemeral server or the container. The copy can then lack rows and constraints."
	roleHint = "Load the output of pg_dumpall --roles-only first, " +
		"or pass --no-owner and --no-privileges to pg_dump or pg_restore."
)

// WithSkipHint returns a copy of an error that seqd.skip_unsupported avoids. Its hint says how to turn that setting on.
func WithSkipHint(err error) *sqlstate.Error {
	e := *sqlstate.From(err)
	switch {
	case strings.HasSuffix(e.Hint, skipHint):
	case IsMissingRole(err):
		e.Hint = roleHint + " " + skipHint
	default:
		e.Hint = strings.TrimSpace(e.Hint + " " + skipHint)
	}

	return &e
}

// WithCleanHint returns a copy of the error for dropping a missing object. Its hint says how to avoid it.
func WithCleanHint(err error) *sqlstate.Error {
	e := *sqlstate.From(err)
	e.Hint = "If you use --clean, also pass --if-exists to pg_dump or pg_restore."
	return &e
}
