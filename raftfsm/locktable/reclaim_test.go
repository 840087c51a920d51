package locktable

import (
	"testing"
	"testing/synctest"

	"seqd/engine"
)

// TestReclaimAfterAnotherHolder checks that a session gets its lock back from a new leader only if no other session
// has held the lock in a conflicting mode, even if that session has released it again.
func TestReclaimAfterAnotherHolder(t *testing.T) {
	const shared, exclusive = false, true
	for _, x := range []struct {
		name              string
		between, reclaims bool
		want              bool
	}{
		{"shared after shared", shared, shared, true},
		{"shared after exclusive", exclusive, shared, false},
		{"exclusive after shared", shared, exclusive, false},
		{"exclusive after exclusive", exclusive, exclusive, false},
	} {
		t.Run(x.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startedLeader()
				defer l.stop()

				reclaim := func(k engine.LockTag) bool {
					got, err := l.LockTag(t.Context(), 1, k, TagRequest{Exclusive: x.reclaims, Again: true})
					if err != nil {
						t.Fatal(err)
					}
					return got
				}

				if err := ended(t, lockAsync(t.Context(), l, 2, 7, x.between), "the other session"); err != nil {
					t.Fatal(err)
				}

				l.UnlockTag(2, tag(7), x.between)
				if got := reclaim(tag(7)); got != x.want {
					t.Errorf("the reclaim returned %t, want %t", got, x.want)
				}
				if !reclaim(tag(8)) {
					t.Error("a lock that no other session has held could not be reclaimed")
				}
			})
		})
	}
}
