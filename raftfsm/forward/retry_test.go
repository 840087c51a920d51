package forward

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/peer"
)

// TestRetry runs scripts of failures against each policy. Every attempt takes a second, and the last error repeats.
func TestRetry(t *testing.T) {
	lost, safe, blocked, full := peer.ErrLost, allocator.ErrNotServing, allocator.ErrBlocked,
		sqlstate.New(sqlstate.DiskFull, "full")
	malformed := new(route).unreadable(errMalformed)
	read := policy{}
	change := policy{changes: true}
	settle := policy{changes: true, resend: whileInDoubt}
	unblocked := policy{changes: true, unblock: func(context.Context, bool) error { return nil }}
	const unknown, noLeader = sqlstate.StatementCompletionUnknown, sqlstate.CannotConnectNow
	const untilLimit, untilCancel = 11, 20 // Numbers of attempts.

	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 1, nil).nodes[0].backend
		for _, x := range []struct {
			name     string
			policy   policy
			script   []error
			attempts int
			want     sqlstate.Code
		}{
			{"read succeeds", read, []error{safe, lost, nil}, 3, ""},
			{"lost read", read, []error{lost}, untilLimit, noLeader},
			{"rejected read", read, []error{lost, full}, 2, sqlstate.DiskFull},
			{"change without a leader", change, []error{safe}, untilLimit, noLeader},
			{"rejected change", change, []error{safe, full}, 2, sqlstate.DiskFull},
			{"lost change without a leader", change, []error{lost, safe}, untilLimit, unknown},
			{"lost change is rejected", change, []error{lost, safe, full}, 3, unknown},
			{"change that cannot be resent", change, []error{errNotResent}, 1, unknown},
			{"change with a malformed reply", change, []error{malformed}, 1, unknown},
			{"blocked change succeeds", unblocked, []error{blocked, nil}, 2, ""},
			{"lost change is blocked until canceled", unblocked, []error{lost, blocked}, untilCancel, unknown},
			{"not in doubt", settle, []error{safe}, 1, sqlstate.CodeOf(safe)},
			{"doubt is settled", settle, []error{lost, full, safe, nil}, 4, ""},
			{"doubt remains", settle, []error{lost, full}, untilLimit, unknown},
			{"in doubt with a malformed reply", settle, []error{lost, malformed}, 2, unknown},
			{"batch has no limit", policy{resend: whileQueued}, []error{safe}, untilCancel, sqlstate.QueryCanceled},
		} {
			ctx, cancel := context.WithCancel(t.Context())
			attempts := 0
			_, err := b.retry(ctx, x.policy, func(*route) error {
				time.Sleep(time.Second)
				attempts++
				if attempts == untilCancel {
					cancel()
				}
				return x.script[min(attempts, len(x.script))-1]
			})

			cancel()
			if attempts != x.attempts || (err == nil) != (x.want == "") ||
				(err != nil && sqlstate.CodeOf(err) != x.want) {
				t.Errorf("%s: got %v after %d attempts, want SQLSTATE %q after %d",
					x.name, err, attempts, x.want, x.attempts)
			}
		}
	})
}
