package advance

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"seqd/cmd/seqd/tools/pgclient"
)

// refusal means that a job has read what it needs, and will not advance. The other jobs still advance, unless they
// would assign numbers. Its text names a way out. Any other error can be a mistake that the whole file shares, and so
// stops the run.
type refusal struct {
	status Status // Failed, Missing or Ahead
	text   string
}

func (e *refusal) Error() string { return e.text }

func refuse(format string, args ...any) error { return &refusal{Failed, fmt.Sprintf(format, args...)} }

// missing returns the refusal for an object that seqd lacks, as an emptied or reverted cluster would.
func missing(format string, args ...any) error {
	return &refusal{Missing, fmt.Sprintf(format, args...)}
}

// stillAhead returns the refusal for a stored ID that is ahead of seqd in a way that advancing cannot correct.
func stillAhead(format string, args ...any) error {
	return &refusal{Ahead, fmt.Sprintf(format, args...)}
}

func isRefusal(err error) bool { return errors.As(err, new(*refusal)) }

// isDenied reports whether PostgreSQL or seqd has answered with 42501 (insufficient_privilege).
func isDenied(err error) bool { return pgclient.HasCode(err, "42501") }

// refuseIfDenied turns the lack of a privilege on one object in seqd into a refusal.
func refuseIfDenied(err error) error {
	if isDenied(err) {
		return refuse("%s. Connect to seqd as the owner", explain(err))
	}
	return err
}

// stillWritten returns the error of job.verify. A test copy cannot tell production from an old cluster that should have
// been stopped.
func (r *run) stillWritten(what string) error {
	remedy := "Stop the applications and any old generator, and run the command again"
	if slices.ContainsFunc(r.report.Results, (*Result).isSuspended) {
		remedy = "In a real restore, stop the applications, the old cluster and any old generator, and run the command again. " +
			`In a rehearsal, leave production running, and follow "Restoring a test copy" in docs/backup.md`
	}

	return stillAhead("IDs are still being stored that seqd has not returned: %s. %s", what, remedy)
}

// explain formats an error for the report.
func explain(err error) string {
	if errors.Is(err, context.Canceled) {
		return "interrupted"
	}
	return pgclient.Explain(err)
}
