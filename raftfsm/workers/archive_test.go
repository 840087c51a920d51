package workers

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
)

// fakeArchive is an Archive that makes no progress.
type fakeArchive struct {
	archived uint64 // Index of the last entry that is archived.
	restored uint64 // Index of the first entry after the restore.
}

var errUnarchived = errors.New("the entry is not archived")

// inheritedFor is the time for which the replaced cluster can renew its leases.
const inheritedFor = time.Minute

func (a *fakeArchive) Await(_ context.Context, index uint64) error {
	if index > a.archived {
		return errUnarchived
	}
	return nil
}

func (*fakeArchive) MayRenew() error { return nil }

func (a *fakeArchive) Inherited(index uint64) time.Duration {
	if index < a.restored {
		return inheritedFor
	}
	return 0
}

func TestLeaseIsConfirmedOnlyOnceItIsArchived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		a := &fakeArchive{}
		c.config.Archive = a
		id := c.lease("p", time.Minute)
		for archived, want := range map[uint64]error{c.index - 1: errUnarchived, c.index: nil} {
			a.archived = archived
			for name, action := range map[string]engine.WorkerAction{
				"renew": engine.WorkerRenew,
				"list":  engine.WorkerList,
			} {
				if _, err := c.do(action, id); !errors.Is(err, want) {
					t.Errorf("%s with the lease in entry %d and the archive at %d: got %v, want %v",
						name, c.index, archived, err, want)
				}
			}
		}
	})
}

func TestOnlyInheritedLeasesAreExtended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		a := &fakeArchive{}
		c.config.Archive = a
		c.lease("p", time.Second)
		a.restored = c.index + 1
		c.Start()
		c.lease("p", time.Second)
		a.archived = c.index
		time.Sleep(inheritedFor)
		c.want("while the replaced cluster can renew", "p", 0)
		time.Sleep(2 * time.Second)
		c.want("afterward", "p")
	})
}
