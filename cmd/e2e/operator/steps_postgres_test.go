package operator

import (
	"strings"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
)

// These actions give PostgreSQL its ordinary life. Between two steps, w.postgres is the primary, w.standby follows it,
// and the URL lists both, or names an endpoint that leads to the primary.

func (w *world) onPostgres(s *pgserver.Server, command string, do func() error) {
	w.script.add(subject{}, "%s    # port %d", command, s.Port)
	must.OK(w.t, do())
}

// promote makes the standby the primary, whatever state the old one is in.
func (w *world) promote() {
	w.onPostgres(w.standby, "pg_ctl promote", w.standby.Promote)
	w.swapServers()
	w.tally.promotions++
}

// awaitStandby waits until the standby has everything that the primary has now.
func (w *world) awaitStandby() {
	position, _ := w.inspect("psql", "-XAt", w.postgres.DSN("postgres"), "-c", "SELECT pg_current_wal_flush_lsn()")
	w.await("the standby has caught up", func() bool {
		out, _ := w.inspect("psql", "-XAt", w.standby.DSN("postgres"),
			"-c", "SELECT pg_last_wal_replay_lsn() >= '"+strings.TrimSpace(position)+"'")
		return out == "t\n"
	})
}

// crashPrimary promotes the standby after a crash. The standby sometimes lacks the last seconds.
func (w *world) crashPrimary() {
	w.awaitStandby()
	lags := w.oneIn(2)
	if lags {
		w.onPostgres(w.standby, "pg_ctl stop", w.standby.Shutdown)
		w.wait(2 * time.Second)
	}

	w.onPostgres(w.postgres, "pg_ctl stop -m immediate", w.postgres.Crash)
	if lags {
		w.onPostgres(w.standby, "pg_ctl start", w.standby.Restart)
	}

	w.promote()
}

// failOver returns when the cluster has written to the new primary, and has told its followers.
func (w *world) failOver() {
	w.crashPrimary()
	w.writeArchive()
	w.wait(time.Second)
}

// bootOldPrimary starts the old primary as it was configured, which is not as a standby.
func (w *world) bootOldPrimary() { w.onPostgres(w.standby, "pg_ctl start", w.standby.Restart) }

// rebuildStandby discards whatever the other server has become.
func (w *world) rebuildStandby() {
	w.onPostgres(w.standby, "pg_ctl stop; pg_basebackup -R; pg_ctl start", func() error {
		return w.standby.Follow(w.postgres)
	})
	w.writeArchive()
}

// switchOver leaves the old primary running, but read-only.
func (w *world) switchOver() {
	w.awaitStandby()
	w.mustCommand(subject{}, "psql", "-Xq", w.postgres.DSN("postgres"),
		"-c", "ALTER SYSTEM SET default_transaction_read_only = on", "-c", "SELECT pg_reload_conf()")
	w.promote()
	w.writeArchive()
}

// promoteForDrill promotes the standby beside the primary. If that restarts meanwhile, the cluster moves to the drill.
func (w *world) promoteForDrill() {
	w.awaitStandby()
	w.onPostgres(w.standby, "pg_ctl promote", w.standby.Promote)
	w.tally.promotions++

	if w.oneIn(2) {
		w.stopPostgres()
		w.writeArchive()
		w.startPostgres()
	}
}

// disturb makes the cluster choose its server again.
func (w *world) disturb() {
	switch {
	case w.oneIn(2):
		w.kill(w.nodes...)
	case w.standalone() || w.oneIn(2):
		w.roll()
	default:
		w.kill(w.leader())
	}

	w.comeBack()
	w.writeArchive()
	w.awaitVoters()
}

// loseSite loses the cluster and the primary, and checks that the nodes announce a hold. The operator avoids it,
// because either the standby or the old primary, which is brought back, is known to be complete.
func (w *world) loseSite() {
	w.loseDisks(w.nodes...)
	w.archive.lossless = w.oneIn(2)
	if w.archive.lossless {
		time.Sleep(time.Second) // The last append may still be on its way.
		w.awaitStandby()
	}

	w.crashPrimary()
	w.comeBack()
	w.await("a node announces the hold", func() bool {
		return strings.Contains(w.nodes[0].process.Tail(), "will start on hold")
	})

	if !w.archive.lossless {
		w.bootOldPrimary()
		w.swapServers()
	}
}

// upgradePostgres resets the timeline, and changes the system identifier.
func (w *world) upgradePostgres() {
	w.onPostgres(w.postgres, "pg_ctl stop; pg_upgrade; pg_ctl start", w.postgres.Upgrade)
	w.tally.outages++
	w.writeArchive()
}

// changeURL removes the standby from the URL, and then adds it again, with another name for the primary.
func (w *world) changeURL() {
	hosts := w.hosts()
	w.setURL(hosts[0])
	w.roll()
	w.writeArchive()
	w.setURL(append(hosts[1:], strings.Replace(hosts[0], w.postgres.Host(), "localhost", 1))...)
	w.roll()
	w.writeArchive()
}
