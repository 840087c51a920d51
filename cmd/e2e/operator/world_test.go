package operator

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
)

// world is a cluster with its databases, and everything that the application has received from it.
type world struct {
	*run
	t    *testing.T
	seed uint64
	dir  string // Working directory of all commands.

	target string // The make target that runs this world.

	step   string     // Name of the current step.
	number int        // Number of the current step.
	rand   *rand.Rand // Each step has its own, so that timing in one step does not change the choices of the next.
	script script

	nodes    []*node
	spares   []*node // Nodes for a second cluster.
	archive  archive
	sessions map[sessionKey]*pgconn.PgConn
	// databases begins with the home database. No step loads a dump into it or drops it, so every kind keeps serving.
	databases []*database
	names     int       // Number of names that newName has returned.
	unstored  []subject // The sequences for which idsFile says "queries: none".
	ranges    int       // Number of ranges that shuffled sequences have used.
}

// maxDatabases limits the memory of a world, and the time that a restore takes.
const maxDatabases = 3

type database struct {
	name     string
	lineages map[*kind]*lineage // A kind is missing if the database has no such sequence.
	sources  []*database        // The databases whose data or schema was copied into this one.
}

func (d *database) descendsFrom(other *database) bool {
	seen := map[*database]bool{}
	queue := []*database{d}
	for ; len(queue) > 0; queue = queue[1:] {
		if next := queue[0]; !seen[next] {
			seen[next] = true
			queue = append(queue, next.sources...)
		}
	}

	return seen[other]
}

// kinds returns the kinds that the database has, in a fixed order.
func (d *database) kinds() []*kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k *kind) bool { return d.lineages[k] == nil })
}

// newWorld starts a cluster, whose --init scripts create the home database.
func newWorld(t *testing.T, r *run, seed uint64) *world {
	w := &world{run: r, t: t, seed: seed, dir: t.TempDir(), target: "operator", ranges: 1}
	w.sessions = map[sessionKey]*pgconn.PgConn{}
	t.Cleanup(w.close)

	w.begin("start")
	w.script.add(subject{}, "export PGHOST=127.0.0.1 PGUSER=postgres SEQD_SOCKET_DIR=off")
	w.writeFile("roles.sql", "CREATE ROLE backup LOGIN;\n")
	w.writeFile("migration.sql", migration())
	w.writeFile("deploy.sql", createStatement.ReplaceAllString(migration(), "$0 IF NOT EXISTS"))
	home := &database{name: homeDatabase, lineages: map[*kind]*lineage{}}
	w.databases = []*database{home}
	w.startAnew(home)
	nodes := newNodes(r.ports[1:])

	w.nodes = nodes[:clusterSize]
	w.spares = nodes[clusterSize:]
	if r.archived {
		w.startWithArchive()
	} else {
		w.createCluster()
	}

	if !w.standalone() {
		w.tally.clusters++
	}

	w.use(home)
	return w
}

const homeDatabase = "shop"

func (w *world) home() *database { return w.databases[0] }

// begin starts the next step.
func (w *world) begin(step string) {
	w.step, w.rand = step, rand.New(rand.NewPCG(w.seed, uint64(w.number+1)))
	w.number++
	w.script.heading = fmt.Sprintf("Step %d: %s", w.number, step)
}

func (w *world) close() {
	for key := range w.sessions {
		w.disconnect(key)
	}
	w.kill(slices.Concat(w.nodes, w.spares)...)
	w.dropArchives()
}

func (w *world) writeFile(name, content string) {
	w.script.add(subject{}, "cat >%s <<'END'\n%sEND", name, content)
	must.OK(w.t, os.WriteFile(filepath.Join(w.dir, name), []byte(content), 0o600))
}

func (w *world) remove(about subject, name string) {
	w.script.add(about, "rm -rf %s", name)
	must.OK(w.t, os.RemoveAll(filepath.Join(w.dir, name)))
}

func (w *world) newName(prefix string) string {
	w.names++
	return fmt.Sprint(prefix, w.names)
}

func (w *world) oneIn(n int) bool { return w.rand.IntN(n) == 0 }

func pick[T any](w *world, list []T) T { return list[w.rand.IntN(len(list))] }

// newLineage returns the lineage of a sequence that starts anew.
func (w *world) newLineage() *lineage {
	return &lineage{file: w.newName("ids"), received: map[id]int32{}, requests: map[id]string{}, mustServe: true}
}

// fork returns the lineage of a copy whose data is being read now. about names the copy.
func (w *world) fork(about subject, l *lineage) *lineage {
	c := l.clone(w.newName("ids"))
	w.script.add(about, "touch %s; cp %[1]s %s", l.file, c.file)
	return c
}

// startAnew records that the migration has run in a database.
func (w *world) startAnew(db *database) {
	for _, k := range kinds {
		db.lineages[k] = w.newLineage()
	}
}

// createDatabase creates a database, as a copy of the template if that is not nil.
func (w *world) createDatabase(template *database) *database {
	db := &database{name: w.newName("db"), lineages: map[*kind]*lineage{}}
	sql := "CREATE DATABASE " + db.name
	if template != nil {
		w.stopApplication(template)
		sql = sql + " TEMPLATE " + template.name
		db.sources = []*database{template}
		for _, k := range template.kinds() {
			db.lineages[k] = w.fork(subject{db, k}, template.lineages[k])
		}
	}

	w.administer(db, sql)
	w.databases = append(w.databases, db)
	return db
}

func (w *world) dropDatabase(db *database) {
	w.stopApplication(db)
	w.administer(db, "DROP DATABASE "+db.name)
	w.databases = slices.DeleteFunc(w.databases, func(d *database) bool { return d == db })
	db.lineages = nil // The script still refers to the database.
}

// dropSurplus drops random copies until at most maxDatabases are left. A short run keeps no copy.
func (w *world) dropSurplus() {
	for len(w.databases) > maxDatabases || (w.short() && len(w.databases) > 1) {
		w.dropDatabase(pick(w, w.databases[1:]))
	}
}
