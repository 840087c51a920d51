package operator

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
)

// archiveServer is durable, but its default would lose the latest commits in a crash. Its WAL is small, because a step
// copies the data directory.
var archiveServer = pgserver.Options{
	Fsync: true,
	Settings: map[string]string{
		"synchronous_commit": "off", "min_wal_size": "32MB", "max_wal_size": "32MB", "wal_keep_size": "64MB",
	},
}

// margins lists the values of --archive-margin, where "" is the default. The clients exhaust the small ones
// in an outage.
var margins = []string{"", "3000", "0", "100"}

// archive is the state of a world that has an archive.
type archive struct {
	url, margin string
	restore     []string // The last command that has restored the archive.
	lossless    bool     // The next restore needs --complete.
	down        bool     // PostgreSQL is not running.
	databases   []string // The last one has the current archive.
	counters    []counter
}

func (a *archive) flags() []string {
	return flagsIf(a.url != "",
		append([]string{"--archive", a.url}, flagsIf(a.margin != "", "--archive-margin", a.margin)...)...)
}

// startWithArchive starts the nodes. Consecutive seeds cover all combinations of margin, size and time of attaching.
func (w *world) startWithArchive() {
	w.archive = archive{margin: margins[w.seed%uint64(len(margins))], counters: slices.Clone(counters)}
	if w.seed%5 == 0 && slices.ContainsFunc(w.deck, func(s step) bool { return !s.needsCluster }) {
		w.nodes = w.nodes[:1]
		w.spares = w.spares[:1]
	}

	attachLater := w.seed%3 == 0
	if !attachLater {
		w.createArchive()
	}

	w.createCluster()
	w.administer(nil, counterSchema)
	if attachLater {
		w.underLoad(w.nodes, w.attach)
	}
}

var createStatement = regexp.MustCompile(`CREATE (EXTENSION|SCHEMA|TABLE|(UNLOGGED )?SEQUENCE)`)

// createArchive creates a database in PostgreSQL, which the nodes use from their next start.
func (w *world) createArchive() {
	w.archive.databases = append(w.archive.databases, w.createInPostgres())
	w.setURL(w.hosts()...)
}

// createInPostgres creates an empty database, and returns its name.
func (w *world) createInPostgres() string {
	name := w.newName(fmt.Sprintf("archive%d_", w.seed))
	w.mustCommand(subject{}, "psql", "-Xq", w.postgres.DSN("postgres"), "-c", "CREATE DATABASE "+name)
	return name
}

// setURL lists the given hosts in the URL that the nodes use from their next start.
func (w *world) setURL(hosts ...string) {
	w.archive.url = archiveURL(hosts, w.archive.databases[len(w.archive.databases)-1])
}

func archiveURL(hosts []string, database string) string {
	return fmt.Sprintf("postgres://postgres@%s/%s?sslmode=disable", strings.Join(hosts, ","), database)
}

// dropArchives leaves PostgreSQL running and empty for the next world.
func (w *world) dropArchives() {
	w.startPostgres()
	if w.t.Failed() && w.standby != nil { // The step may have ended with two primaries.
		must.OK(w.t, w.standby.Follow(w.postgres))
	}

	for _, name := range w.archive.databases {
		drop := w.prepare(context.Background(), "psql", "-Xq", w.postgres.DSN("postgres"),
			"-c", "DROP DATABASE "+name+" (FORCE)")
		must.OK(w.t, drop.Run())
	}
}

// attach gives the running cluster a new archive, by a rolling restart.
func (w *world) attach() {
	w.createArchive()
	w.roll()
	w.await("the archive is attached", func() bool { return w.hasState(w.nodes[0], "attached") })
}

// roll restarts one node at a time.
func (w *world) roll() {
	for _, n := range w.nodes {
		w.awaitVoters()
		w.stop(n)
		w.start(n)
	}
}

// hasState reports whether seqd cluster status shows the archive in the given state.
func (w *world) hasState(n *node, state string) bool {
	out, _ := w.inspect("seqd", "cluster", "status", "--json", "--node", n.peer) // An unhealthy cluster is an error.
	return strings.Contains(out, `"`+state+`"`)
}

func (w *world) await(what string, holds func() bool) {
	w.script.add(subject{}, "sleep 5    # until %s", what)
	for range seqdserver.Attempts() {
		if holds() {
			return
		}
	}

	w.giveUp(subject{}, "timed out waiting until %s", what)
}

// writeArchive returns when the cluster has written a new record to the archive.
func (w *world) writeArchive() { w.administer(nil, archivedCall) }

const archivedCall = "SELECT nextval('invoices', 'operator')"

// stopPostgres crashes PostgreSQL, or sometimes shuts it down.
func (w *world) stopPostgres() {
	mode := "immediate"
	stop := w.postgres.Crash
	if w.oneIn(4) && !w.short() {
		mode = "fast"
		stop = w.postgres.Shutdown
	}

	w.script.add(subject{}, "pg_ctl stop -m %s", mode)
	w.archive.down = true
	w.tally.outages++
	must.OK(w.t, stop())
}

// startPostgres ends an outage, if there is one.
func (w *world) startPostgres() {
	if w.archive.down {
		w.script.add(subject{}, "pg_ctl start")
		must.OK(w.t, w.postgres.Restart())
		w.archive.down = false
	}
}

// shell runs a command line in the world's directory.
func (w *world) shell(format string, args ...any) {
	w.script.add(subject{}, format, args...)
	cmd := exec.Command("sh", "-ec", fmt.Sprintf(format, args...))
	cmd.Dir = w.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		w.giveUp(subject{}, "%s: %v\n%s", cmd, err, out)
	}
}

// deploy runs the application's migration, which creates the objects that are missing.
func (w *world) deploy() error { return w.deployTo(w.runningNode()) }

func (w *world) deployTo(n *node) error {
	_, err := w.command(subject{}, "psql", "-Xq1", n.dsn(homeDatabase)+" connect_timeout=2",
		"-v", "ON_ERROR_STOP=1", "-f", "deploy.sql")
	return err
}

// comeBack starts the nodes that are down with their usual flags, as a supervisor does, and then ends any outage.
func (w *world) comeBack() {
	w.boot(w.nodes...)
	if w.archive.down {
		w.wait(5 * time.Second)
		w.startPostgres()
	}
}

// isFenced reports whether any of the nodes has logged that its cluster is fenced.
func isFenced(nodes []*node) bool {
	return slices.ContainsFunc(nodes, func(n *node) bool { return strings.Contains(n.process.Tail(), "fenced") })
}

// restoreIfFenced waits until the cluster either writes to the archive or is fenced, and restores a fenced cluster.
func (w *world) restoreIfFenced() (fenced bool) {
	probe := newClient("postgres", w.nodes, w.seed, 0)
	defer probe.close()

	w.await("the cluster serves or is fenced", func() bool {
		fenced = isFenced(w.nodes)
		if fenced {
			return true
		}
		_, err := probe.call(w.t.Context(), archivedCall)
		return err == nil
	})

	if fenced {
		w.tally.fences++
		w.restoreArchive()
	}

	return fenced
}

// archiveIsUsed is part of the reason why an archive permits no new cluster.
const archiveIsUsed = "belongs to cluster"

// restoreCommand matches the command that a message shows. Its group has the arguments.
var restoreCommand = regexp.MustCompile(`run on one node: .* (restore .*--from-archive \w{26})`)

// shownRestore returns the command at the end of a message.
func (w *world) shownRestore(message string) []string {
	match := restoreCommand.FindStringSubmatch(message)
	if match == nil {
		w.giveUp(subject{}, "this message shows no command that restores the archive:\n%s", message)
	}

	// The script must work in another directory.
	return strings.Fields("seqd " + strings.NewReplacer(w.dir+"/", "", "'", "").Replace(match[1]))
}

// restoreArchive is the whole restore procedure: empty the directories, and run the command that a node shows. The
// nodes are either waiting or stopped meanwhile.
func (w *world) restoreArchive() {
	w.loseDisks(w.nodes...)
	w.comeBack()
	n := pick(w, w.nodes)
	message := w.awaitReason(n, restoreCommand.String())

	if !w.short() && w.deploy() == nil {
		w.giveUp(subject{}, "an empty node has accepted the migration")
	}

	// No step reverts PostgreSQL without letting the cluster repair the archive, so a restart has lost nothing.
	flags := flagsIf(w.archive.lossless || strings.Contains(message, "has restarted since"), "--complete")
	stops, interrupted := w.oneIn(3), w.oneIn(4) && !w.short()
	if stops || interrupted { // No server tells the command its settings.
		flags = slices.Concat(flags, w.archive.flags(), []string{"--node-id", n.name})
	}
	if stops {
		w.stop(w.nodes...)
	}

	w.archive.restore = append(w.shownRestore(message), flags...)
	if interrupted {
		w.interruptRestore(flags)
	} else {
		w.mustCommand(subject{}, w.archive.restore...)
	}

	w.start(w.nodes...)
	w.tally.restores++
	w.archive.lossless = false
	w.await("the migration succeeds", func() bool { return w.deploy() == nil })
}

// interruptRestore kills the restore and the nodes at a random time, and then finishes the restore.
func (w *world) interruptRestore(flags []string) {
	cmd := w.prepare(w.t.Context(), w.archive.restore...)
	w.script.add(subject{}, "%s & restore=$!", shellWords(w.archive.restore...))
	must.OK(w.t, cmd.Start())
	w.wait(4 * time.Second)
	w.script.add(subject{}, "kill -9 $restore; wait $restore")
	_, _ = cmd.Process.Kill(), cmd.Wait() // The command may have finished.
	w.kill(w.nodes...)

	out, err := w.command(subject{}, w.archive.restore...)
	if err != nil && !strings.Contains(out, hasCluster) {
		w.t.Log("an interrupted restore needs a new ID") // It had used up the ID, but had not written the directory.
		w.archive.restore = append(w.shownRestore(out), flags...)
		w.mustCommand(subject{}, w.archive.restore...)
	}
}

// verify checks that every sequence serves new IDs, and that none is suspended.
func (w *world) verify(databases ...*database) {
	for _, db := range databases {
		for _, l := range db.lineages {
			l.sampled = l.sampled && !w.oneIn(4)
		}
		w.use(db)
		rows, err := w.retry(w.runningNode(), db.name, "SELECT sequence FROM seqd.suspended_sequences")
		if err != nil || len(rows) > 0 {
			w.giveUp(subject{db: db}, "suspended sequences in %s: %s, error: %v", db.name, rows, err)
		}
	}
}
