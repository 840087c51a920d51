package archive_test

import (
	"testing"
	"time"

	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/archive/memstore"
)

const unreadable = "cannot use a server of the archive"

// withStandby runs a test after the operator has added host b to the URL. The server has not started again.
func withStandby(t *testing.T, test func(*testing.T, pair)) {
	withPair(t, false, func(t *testing.T, x pair) {
		x.b.Store.(*memstore.Store).Demote()
		x.only(x.a, x.b)
		test(t, x)
	})
}

func TestRejectingStandbyIsReported(t *testing.T) {
	withStandby(t, func(t *testing.T, x pair) {
		x.start()
		time.Sleep(time.Minute)
		x.b.Rejects.Store(true)
		time.Sleep(archive.Timeout)
		x.wantProblem("")

		time.Sleep(2 * archive.Timeout)
		x.wantKeys(3, 3)
		x.wantProblem("after a failover to it: wrong password")

		x.b.Rejects.Store(false)
		time.Sleep(archive.Timeout)
		x.wantProblem("")
	})
}

func TestMistypedStandbyIsReported(t *testing.T) {
	withStandby(t, func(t *testing.T, x pair) {
		x.only(x.a)
		x.start()
		time.Sleep(3 * archive.Timeout)
		x.wantProblem("connection refused")

		founded := newServer(t, memstore.New("there"))
		founded.config.Archive.Store = memstore.Group{founded.link, x.b}
		founded.start()
		time.Sleep(3 * archive.Timeout)
		founded.wantProblem("connection refused")
	})
}

func TestStandbyOfAnotherSystemIsReported(t *testing.T) {
	for system, problem := range map[uint64]string{1: "", 0: "", 2: "standby of another"} { // 0 means hidden.
		withStandby(t, func(t *testing.T, x pair) {
			x.b.Store = memstore.New("b").Demote().Become(func(o *attachment.Origin) { o.System = system })
			x.start()
			time.Sleep(3 * archive.Timeout)
			x.wantProblem(problem)
		})
	}
}

func TestStandbyThatIsDownIsOnlyLogged(t *testing.T) {
	withStandby(t, func(t *testing.T, x pair) {
		x.start()
		time.Sleep(time.Minute)
		x.only(x.a)
		time.Sleep(archive.Timeout)
		x.only(x.a, x.b)
		time.Sleep(time.Minute)

		if x.log.has(unreadable) {
			t.Error("a restart of the standby is logged")
		}

		x.only(x.a)
		for range 2 { // The second process has never reached the standby.
			time.Sleep(2 * time.Minute)
			x.wantProblem("")
			x.stop()
			x.start()
		}

		if !x.log.has(unreadable) {
			t.Error("the outage of the standby is not logged")
		}
	})
}
