package operator

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
)

// nodeFault is what a disaster does to a node.
type nodeFault string

const (
	keepsRunning nodeFault = "keeps running"
	reboots      nodeFault = "reboots"
	lags         nodeFault = "lags" // It stops some time before the disaster, and stays down.
	reverted     nodeFault = "is reverted"
	lost         nodeFault = "is lost" // It stays down.
	wiped        nodeFault = "boots with an empty disk"
	copied       nodeFault = "boots with its files from a backup"
)

// postgresFault is what a disaster does to the archive's server.
type postgresFault string

const (
	undisturbed  postgresFault = "keeps running"
	restarts     postgresFault = "restarts"
	staysDown    postgresFault = "stays down"
	abandoned    postgresFault = "is down until somebody has detached the cluster"
	setBack      postgresFault = "is reverted"
	setBackAlone postgresFault = "is reverted, and has no standby"
	failsOver    postgresFault = "fails over"
)

// plan describes a disaster. A plan with one node is for a standalone server.
type plan struct {
	name     string
	nodes    []nodeFault
	postgres postgresFault // Empty without an archive.
	needs    string        // An action that the operator must take. Without it, seqd has not noticed the disaster.
}

// aimedPlans are the disasters after which an earlier release had no hold, named the wrong command, or served old
// values. Every run begins with them.
var aimedPlans = []plan{
	{"lost-commits", []nodeFault{lags, reverted, reverted}, "", "seqd cluster recover --merge"},
	{"site-snapshot", []nodeFault{reverted}, setBackAlone, "restore the archive"},
	{"hasty-detach", []nodeFault{reverted}, abandoned, "seqd cluster recover"},
	{"lost-quorum", []nodeFault{keepsRunning, lost, lost}, undisturbed, fromArchive},
	{"empty-disks", []nodeFault{wiped, wiped, wiped}, "", "seqd restore FILE"},
	{"file-backup", []nodeFault{copied}, "", "seqd cluster recover"},
}

func (w *world) randomPlan() plan {
	p := plan{
		name:  "random",
		nodes: make([]nodeFault, pick(w, []int{1, clusterSize, clusterSize, clusterSize, clusterSize})),
	}

	for i := range p.nodes {
		p.nodes[i] = pick(w, []nodeFault{keepsRunning, reboots, lags, reverted, reverted, copied, lost, wiped})
		if p.nodes[i] == copied && !w.detectsCopies {
			p.nodes[i] = reverted
		}
	}

	if w.archived {
		p.postgres = pick(w, []postgresFault{
			undisturbed, restarts, staysDown, abandoned, setBack, setBackAlone, failsOver,
		})
	}

	return p
}

// exception returns the manual's exception that lets the old history repeat IDs, or "". Each begins with the start of a
// reverted node, and ends when the operator stops the cluster for the restore procedure. Nothing excuses a new history,
// not even if all nodes have booted with empty disks.
func (p plan) exception() string {
	hasLaterData := func(f nodeFault) bool { return f == keepsRunning || f == reboots || f == lags }

	switch {
	case !slices.Contains(p.nodes, reverted):
		return ""
	case p.postgres == "":
		return "A node forgets values that it has returned"
	case p.postgres == staysDown || p.postgres == abandoned:
		return "You start a reverted node while PostgreSQL is down"
	case !slices.ContainsFunc(p.nodes, hasLaterData):
		return "" // The archive has later changes than every snapshot, so it must fence the cluster.
	case p.postgres == setBack || p.postgres == setBackAlone || p.postgres == failsOver:
		return "You revert seqd to a snapshot, and the archive lacks all later changes"
	}

	return ""
}

// disaster is a world that suffers one plan.
type disaster struct {
	*world
	plan     plan
	app      *application
	shop     *pgserver.Server // Holds the application's tables. No disaster strikes it.
	missing  []*node          // The machines that have lost their data, until the operator starts a new cluster.
	founded  bool             // A restore or a recovery has succeeded.
	actions  []string         // The names of the rules that the operator has applied, and the table's commands.
	detached bool             // The cluster has been detached, and has no new archive yet.
	reports  string           // The latest output of seqd health for all nodes.
}

// TestDisasters is described in the package comment.
func TestDisasters(t *testing.T) {
	t.Parallel()
	t.Run("without an archive", func(t *testing.T) { newRun(t, false).runDisasters(t) })
	t.Run("with an archive", func(t *testing.T) { newRun(t, true).runDisasters(t) })
}

func (r *run) runDisasters(t *testing.T) {
	shop := r.postgres
	if r.archived {
		shop = pgserver.ForTest(t, pgserver.Options{})
	}

	outcomes := map[string]int{}
	suffer := func(seed uint64, name string, choose func(*world) plan) {
		t.Run(fmt.Sprintf("%s,seed=%d", name, seed), func(t *testing.T) {
			d := newDisaster(t, r, seed, shop, choose)
			outcomes[d.live()]++
		})
	}

	r.began = time.Now()
	for _, p := range aimedPlans {
		if r.archived == (p.postgres != "") && (r.detectsCopies || !slices.Contains(p.nodes, copied)) {
			suffer(r.firstSeed, p.name, func(*world) plan { return p })
		}
	}

	for seed := r.firstSeed; !r.isOver(seed); seed++ {
		suffer(seed, "random", (*world).randomPlan)
	}

	for _, outcome := range slices.Sorted(maps.Keys(outcomes)) {
		t.Logf("%4d  %s", outcomes[outcome], outcome)
	}
}

func newDisaster(t *testing.T, r *run, seed uint64, shop *pgserver.Server, choose func(*world) plan) *disaster {
	w := &world{run: r, t: t, seed: seed, dir: t.TempDir(), target: "disasters"}
	w.begin("start")
	d := &disaster{world: w, plan: choose(w), shop: shop}
	t.Logf("the nodes: %q; PostgreSQL: %q", d.plan.nodes, d.plan.postgres)

	w.nodes = newNodes(r.ports[1:])[:len(d.plan.nodes)]
	t.Cleanup(d.close)

	w.writeFile("roles.sql", "")
	w.writeFile("migration.sql", applicationSchema)

	if r.archived {
		w.archive.margin = pick(w, margins)
		w.createArchive()
		if d.plan.postgres == setBackAlone {
			w.setURL(w.postgres.Addr())
		}
	}

	w.createCluster()
	w.awaitVoters()
	d.app = startApplication(t.Context(), w.nodes, seed)
	return d
}

// close leaves the archive's servers as the next world expects them.
func (d *disaster) close() {
	if d.app != nil {
		d.app.close()
	}

	d.world.close()

	if p := d.plan.postgres; p == setBack || p == setBackAlone || p == failsOver {
		must.OK(d.t, d.standby.Follow(d.postgres))
	}
}

// live runs the disaster and the recovery, and returns a summary of both.
func (d *disaster) live() (outcome string) {
	d.begin("copies")
	d.makeCopies()

	d.begin("disaster")
	d.strike()

	d.begin("recovery")
	d.obey()

	d.begin("check")
	d.app.resume()
	d.progress()

	repeats, excused := d.app.repeats()
	if len(repeats) > 0 {
		d.giveUp(subject{}, "%d IDs were returned twice after the actions %q, such as %s",
			len(repeats), d.actions, repeats[0])
	}

	if d.plan.needs != "" && !slices.Contains(d.actions, d.plan.needs) {
		d.giveUp(subject{}, "the actions %q lack %q", d.actions, d.plan.needs)
	}

	outcome = strings.Join(slices.Compact(slices.Sorted(slices.Values(d.actions))), ", ")
	if excused > 0 {
		outcome += fmt.Sprintf(" (repeats in the old history: %q)", d.plan.exception())
	}

	return outcome
}

// progress waits until every client has got new IDs. It also takes a thousand values of a key, so that a history that
// has lost them repeats some.
func (d *disaster) progress() {
	before := d.app.counts()
	d.app.burst.Store(true)

	d.await("every client gets IDs", func() bool {
		now := d.app.counts()
		for i := range now {
			if now[i] < before[i]+3 {
				return false
			}
		}
		return !d.app.burst.Load()
	})
}

// makeCopies takes the backup and the snapshots, and stops whatever is to lag. Each copy lacks some later IDs.
func (d *disaster) makeCopies() {
	d.progress()
	d.takeBackup()
	d.copyDisks()
	d.copyFiles(d.withFault(copied)...)
	d.progress()
	time.Sleep(1500 * time.Millisecond) // A node records its commits once a second, and the leader its heartbeat.

	switch d.plan.postgres {
	case setBack, setBackAlone:
		d.onPostgres(d.postgres, "pg_ctl stop", d.postgres.Shutdown)
		d.copyDirectory(d.postgres.Path("data"))
		d.onPostgres(d.postgres, "pg_ctl start", d.postgres.Restart)
		d.progress()
	case failsOver:
		d.awaitStandby()
		if d.oneIn(2) {
			d.onPostgres(d.standby, "pg_ctl stop", d.standby.Shutdown)
			d.progress()
		}
	}

	d.kill(d.withFault(lags)...)
	if len(d.running()) > len(d.nodes)/2 {
		d.progress()
	}
}

func (d *disaster) withFault(faults ...nodeFault) (nodes []*node) {
	for i, f := range d.plan.nodes {
		if slices.Contains(faults, f) {
			nodes = append(nodes, d.nodes[i])
		}
	}
	return nodes
}

// strike carries out the plan. Machines that still have a disk boot, and start seqd without waiting for the operator.
func (d *disaster) strike() {
	d.kill(d.withFault(reboots, reverted, copied, lost, wiped)...)
	d.revertDisks(d.withFault(reverted, copied)...)
	d.missing = d.withFault(lost, wiped)
	d.loseDisks(d.missing...)

	switch primary := d.postgres; d.plan.postgres {
	case restarts:
		d.stopPostgres()
		d.startPostgres()
	case staysDown, abandoned:
		d.stopPostgres()
	case setBack, setBackAlone:
		d.stopPostgres()
		d.revertDirectory(primary.Path("data"))
		d.startPostgres()
	case failsOver:
		d.onPostgres(primary, "pg_ctl stop -m immediate", primary.Crash)
		d.onPostgres(d.standby, "pg_ctl restart", func() error {
			_ = d.standby.Shutdown() // It may be down already.
			return d.standby.Restart()
		})
		d.promote()
	}

	d.app.excused.Store(d.plan.exception() != "")
	d.boot(d.withFault(reboots, reverted, copied, wiped)...)
	if d.plan.postgres == abandoned {
		d.detachInHaste()
	}
}

// detachInHaste ignores the warning not to detach a reverted cluster. It gives up if there is no leader.
func (d *disaster) detachInHaste() {
	for attempt := 0; attempt < 5 && len(d.running()) > len(d.nodes)/2; attempt++ {
		time.Sleep(time.Second)
		if _, err := d.command(subject{}, "seqd", "cluster", "detach", "--node", d.runningNode().peer); err == nil {
			d.detached = true
			break
		}
	}

	time.Sleep(time.Second)
	d.startPostgres()
	time.Sleep(2 * settleTime) // The cluster is healthy until it has read the archive again.
}

// TestExceptionsAreInTheManual keeps the test from excusing more than the manual declares.
func TestExceptionsAreInTheManual(t *testing.T) {
	declared := manual.Section(t, "docs/guarantee.md", "Exceptions")
	declared = regexp.MustCompile(`\s+`).ReplaceAllString(declared, " ")

	for _, f := range []postgresFault{
		"", undisturbed, restarts, staysDown, abandoned, setBack, setBackAlone, failsOver,
	} {
		name := (plan{nodes: []nodeFault{reverted, lags}, postgres: f}).exception()
		if !strings.Contains(declared, name) {
			t.Errorf("the manual lacks the exception %q", name)
		}
	}
}
