package dumprules

import (
	"strings"

	"seqd/protocol/sqlstate"
)

const skipHint = "To load all sequences and skip what seqd does not support, " +
	"load the dump into an empty database with seqd.skip_unsupported. " +
	"Set PGOPTIONS='-c seqd.skip_unsupported=on' in the environment of psql, pg_restore, " +
	"a server with --init, or the container."

// WithSkipHint returns a copy of an error that seqd.skip_unsupported avoids. Its hint says how to turn that setting on.
func WithSkipHint(err error) *sqlstate.Error {
	e := *sqlstate.From(err)
	if !strings.HasSuffix(e.Hint, skipHint) {
		e.Hint = strings.TrimSpace(e.Hint + " " + skipHint)
	}
	return &e
}
