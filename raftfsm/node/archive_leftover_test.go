package node

import (
	"strings"
	"testing"
	"time"

	"seqd/raftfsm/archive"
)

// archivedID returns the ID of the cluster to which an archive belongs.
func archivedID(t *testing.T, store archive.Store) string {
	t.Helper()
	summary, err := archive.Inspect(t.Context(), store)
	must(t, err)
	return summary.Cluster
}

func TestEmptyNodeRejectsLeftoverArchiveComplete(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		store := usedStore(t, x)
		lost := archivedID(t, store)
		m := x.add()
		for _, store := range []archive.Store{nil, store} {
			m.config.Archive = archive.Options{Store: store, Complete: lost}
			x.wantWaiting(always("--archive-complete is set without --archive-restore"), m)

			log := &logBuffer{}
			m.config.Logger = log.logger()
			if err := m.open(time.Minute); strings.Contains(err.Error()+log.String(), lost) {
				t.Errorf("the node shows the ID: %v\n%s", err, log)
			}
		}

		m.config.Archive.Complete = ""
		x.wantWaiting(always("--archive-restore "+lost), m)
	})
}

func TestLeftoverRestoreSettingsWarnOnce(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		store := usedStore(t, x)
		lost := archivedID(t, store)
		m := x.add()

		for _, c := range []struct {
			restore, complete string
			warnings          int
		}{
			{lost, lost, 1}, // This start restores the archive.
			{lost, "", 1},
			{"", lost, 1},
			{"a cluster before that", "", 1},
			{"", "", 0},
		} {
			log := &logBuffer{}
			m.config.Logger = log.logger()
			m.config.Archive = archive.Options{Store: store, Restore: c.restore, Complete: c.complete}
			m.start()
			time.Sleep(2 * time.Minute)

			if h := m.node.Load().Health(); !h.OK() || strings.Count(log.String(), "WARN") != c.warnings {
				t.Errorf("%+v: %+v\n%s", c, h, log)
			}
			m.stop(true)
		}

		// Such a node can also lose its data, and join again.
		m.start()
		other := x.add()
		other.config.Join = []string{m.addr}
		other.config.Archive = archive.Options{Store: store, Complete: lost}
		other.start()
	})
}

// The package has started a blank cluster, and the operator has forgotten to remove it before the restore.
func TestPendingRestoreIsNoLeftover(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		store := usedStore(t, x)
		m := x.ranAlone(false)
		log := &logBuffer{}
		m.config.Logger = log.logger()
		m.config.Archive = archive.Options{Store: store, Restore: archivedID(t, store)}
		m.config.Join = []string{m.addr}
		must(t, m.open(time.Minute))

		if strings.Contains(log.String(), "finished restore") {
			t.Errorf("a false alarm:\n%s", log)
		}
	})
}
