package operator

import (
	"fmt"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/bouncer"
	"seqd/cmd/e2e/harness/haproxy"
	"seqd/cmd/e2e/harness/must"
)

// endpoint is one address that follows PostgreSQL's primary. Open connections stay with their server when it moves.
type endpoint struct {
	port int
	move func(server int) error
}

// startEndpoint starts the program that the variable ENDPOINT names. It returns nil for an empty name.
func startEndpoint(t *testing.T, name string, server int) *endpoint {
	startBouncer := func(mode string) *endpoint {
		// By default, PgBouncer rejects all clients for 15 seconds after it has failed to connect.
		b := bouncer.ForTest(t, server, mode, 20, "server_login_retry = 1")
		return &endpoint{b.Port, b.Move}
	}

	switch name {
	case "":
		return nil
	case "haproxy":
		p := haproxy.ForTest(t, server)
		return &endpoint{p.Port, p.Move}
	case "pgbouncer":
		return startBouncer("session")
	case "pgbouncer-transaction":
		return startBouncer("transaction")
	}

	t.Fatalf("ENDPOINT is %q, but must be haproxy, pgbouncer or pgbouncer-transaction", name)
	return nil
}

// hosts returns the addresses for the URL. The first one leads to the primary.
func (w *world) hosts() []string {
	if w.endpoint != nil {
		return []string{fmt.Sprint("127.0.0.1:", w.endpoint.port)}
	}
	return []string{w.postgres.Addr(), w.standby.Addr()}
}

// swapServers makes the other server the primary. An endpoint follows up to two seconds late.
func (w *world) swapServers() {
	w.postgres, w.standby = w.standby, w.postgres
	if w.endpoint != nil {
		w.wait(2 * time.Second)
		w.script.add(subject{}, "# Move the endpoint on port %d to port %d.", w.endpoint.port, w.postgres.Port)
		must.OK(w.t, w.endpoint.move(w.postgres.Port))
	}
}

// endpointSteps replace the step "drill", because an endpoint never leads to a drill's server.
var endpointSteps = []step{
	{name: "move-and-revert",
		take: loaded((*world).moveEndpoint, (*world).copyOutdatedDisks, (*world).revertAll, (*world).rebuildStandby)},
	{name: "move-and-lose-all", take: loaded((*world).moveEndpoint, (*world).restoreArchive, (*world).rebuildStandby)},
	{name: "move-and-roll-back",
		take: loaded((*world).moveEndpoint, (*world).swapServers, (*world).awaitRecords, (*world).rebuildStandby)},
	{name: "demote", take: loaded((*world).demote, (*world).disturb, (*world).rebuildStandby)},
}

// moveEndpoint promotes the standby, while the old primary keeps running and accepts every write.
func (w *world) moveEndpoint() {
	w.awaitStandby()
	w.promote()
	w.awaitRecords()
}

// awaitRecords waits until the cluster writes to the primary, and that has all acknowledged changes.
func (w *world) awaitRecords() {
	database := w.archive.databases[len(w.archive.databases)-1]
	tip := func() string {
		out, _ := w.inspect("psql", "-XAt", w.postgres.DSN(database), "-c", "SELECT max(number) FROM seqd_archive")
		return out
	}

	before := tip()
	w.await("the cluster writes to the primary", func() bool { return tip() != before })
	w.writeArchive()
	w.wait(time.Second)
}

// demote is a planned switchover, in which the old primary is a standby before the endpoint has moved.
func (w *world) demote() {
	w.onPostgres(w.postgres, "pg_ctl stop", w.postgres.Shutdown)
	w.onPostgres(w.postgres, "touch standby.signal; pg_ctl start", func() error {
		if err := w.postgres.WriteFile("data/standby.signal", ""); err != nil {
			return err
		}
		return w.postgres.Restart()
	})

	w.promote()
	w.writeArchive()
}
