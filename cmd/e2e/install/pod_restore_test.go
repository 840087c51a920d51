package install

import (
	"maps"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
)

// These are headings of the manual's page for Kubernetes.
const (
	recovering = "Recovering with old volumes"
	emptying   = "Emptying the volumes"
	advancing  = "Advancing and resuming the sequences"
)

// code returns a code block of a section of the manual's page for Kubernetes. The first block has the index 0.
func (k *kubernetes) code(heading string, block int) string {
	k.t.Helper()
	return manual.Code(k.t, kubernetesPage, heading)[block]
}

// follow runs a script that must succeed, and returns its output.
func (k *kubernetes) follow(script string) string {
	k.t.Helper()

	out, ok := k.enter(script)
	if !ok {
		k.t.Fatalf("these commands failed:\n%s\n%s", script, out)
	}

	return out
}

// refuse runs a script that must fail, and leave the servers running.
func (k *kubernetes) refuse(script string) {
	k.t.Helper()

	before := maps.Clone(k.running)
	if out, ok := k.enter(script); ok || !maps.Equal(k.running, before) {
		k.t.Fatalf("these commands have succeeded, or replaced a pod:\n%s\n%s", script, out)
	}
}

// stopOldCluster starts the maintenance pods. It then tries to start the servers although the new cluster has no
// source, which must leave the old data in place.
func (k *kubernetes) stopOldCluster(prematureStart string) {
	k.t.Helper()

	k.follow(k.code(recovering, 0))
	before := k.directories("data.*")
	if out, ok := k.enter(prematureStart); ok || len(k.running) > 0 || k.directories("data.*") != before {
		k.t.Fatalf("the data was moved aside, or the servers have started:\n%s", out)
	}
}

// expectHold runs a script that ends with seqd health, which must report a hold.
func (k *kubernetes) expectHold(script string) {
	k.t.Helper()
	if out, _ := k.enter(script); !strings.Contains(out, "degraded: on hold") {
		k.t.Fatalf("the cluster does not report a hold:\n%s", out)
	}
}

// directories counts the data directories on all volumes whose names match a pattern.
func (k *kubernetes) directories(pattern string) int {
	found, err := filepath.Glob(filepath.Join(k.volume("data-seqd-*"), pattern, "identity.json"))
	must.OK(k.t, err)
	return len(found)
}

// nextvalAfter checks that the cluster has three nodes, and returns its next value, which must be above last.
func (k *kubernetes) nextvalAfter(last int) int {
	k.t.Helper()
	k.awaitMembers("seqd-0")

	value, err := strconv.Atoi(k.sql("seqd-1", "select nextval('orders')"))
	if err != nil || value <= last {
		k.t.Errorf("nextval returned %d (error %v), want a value above %d", value, err, last)
	}

	return value
}

// openShop starts a PostgreSQL that the pods can reach, and writes ids.yaml, which ends with the given entries.
func (k *kubernetes) openShop(entries string) *shop {
	l, err := net.Listen("tcp", k.lab.ClientAddr()+":0")
	must.OK(k.t, err)

	app := newShop(k.t, l, func(sql string) string { return k.sql("seqd-1", sql) })
	k.write("ids.yaml", app.file(manual.Section(k.t, kubernetesPage, "Restoring"), "5433")+entries)
	return app
}

// write writes a file in the operator's directory.
func (k *kubernetes) write(name, content string) {
	must.OK(k.t, os.WriteFile(filepath.Join(k.shell.Dir, name), []byte(content), 0o600))
}

// afterLoss kills the pods, and starts them on new volumes. Kubernetes must neither restart the empty pods nor send
// them clients. The function must then make the cluster healthy without a restart.
func (k *kubernetes) afterLoss(restore func()) {
	k.t.Helper()

	for name, x := range k.running {
		must.OK(k.t, end(x.process, syscall.SIGKILL))
		must.OK(k.t, os.RemoveAll(k.volume("data-"+name)))
	}

	k.startAll()
	container := k.set.Spec.Template.Spec.Containers[0]
	for name := range k.running {
		sqltest.Eventually(k.t, name+" waits", func() bool {
			out, _ := k.enter("kubectl exec " + name + " -- seqd health")
			return strings.Contains(out, "/var/lib/seqd/data is empty")
		})

		if k.ready(name) || !k.passes(name, container.StartupProbe) || !k.passes(name, container.LivenessProbe) {
			k.t.Fatalf("Kubernetes would restart %s, or send it clients", name)
		}
	}

	before := maps.Clone(k.running)
	restore()
	k.follow(k.code("Checking the new cluster", 0))

	if !maps.Equal(k.running, before) {
		k.t.Error("the restore has replaced a pod")
	}
}

// tickets is an entry of ids.yaml. The key is ahead of seqd, so the command needs its temporary file.
const tickets = `  tickets: {keys: counters, queries: {shop: "SELECT 'acme', 1000000"}, queries-without-key: none}`

// TestPodRestores follows the manual's procedures for old volumes that end with a hold.
func TestPodRestores(t *testing.T) {
	k := newKubernetes(t)
	app := k.openShop(tickets)
	k.sql("seqd-0", "create extension seqd_keys; create sequence tickets")
	k.sql("seqd-0", "select nextval('tickets', 'acme')")
	k.follow(k.code("Getting a backup file", 0))
	k.write("lost-changes.sql", "COMMENT ON SEQUENCE orders IS NULL")
	app.use()

	start := k.code("Starting the servers", 0)
	for _, heading := range []string{"Restoring a backup", "Recovering from loss of quorum", "Merging the nodes' data"} {
		t.Log(heading)
		k.stopOldCluster(start)
		scripts := manual.Code(t, kubernetesPage, heading)
		finish := start
		if heading == "Restoring a backup" {
			scripts, finish = nil, k.code(emptying, 1)+scripts[0]+k.code("Checking the new cluster", 0)
		}

		for _, script := range scripts {
			k.follow(script)
		}

		old := k.directories("data") + k.directories("data.*")
		k.expectHold(finish)
		if aside := k.directories("data.*"); aside != old {
			t.Errorf("%d old data directories are kept aside, want %d", aside, old)
		}

		k.follow(k.code(advancing, 0) + k.code(advancing, 1))
		k.awaitMembers("seqd-0")
		app.use()

		k.refuse(start)
		k.refuse(k.code(emptying, 1))
		k.refuse(k.code("Restoring a backup", 0))
		k.follow(k.code(advancing, 1))
		app.use()
	}
}

// TestPodArchive follows the manual to attach an archive, to rehearse a restore from it, to restore it, and to replace
// it.
func TestPodArchive(t *testing.T) {
	k := newKubernetes(t)
	app := k.openShop("")
	k.follow(strings.NewReplacer("PASSWORD", "secret", "HOST", app.addr).Replace(k.code("Attaching an archive", 0)))
	k.follow(k.code("Updating", 0))
	k.awaitAttached()
	app.use()

	const files = "Getting a backup file"
	start, _, _ := strings.Cut(k.code(files, 1), "kubectl exec") // The volume has no backups to list.
	k.follow(start + k.code(files, 3) + k.code(files, 4))

	k.follow("mv seqd.yaml attached.yaml; cp seqd.yaml.bak seqd.yaml")
	k.stopOldCluster(k.code(emptying, 0)) // The manifest has no archive.
	k.follow("mv attached.yaml seqd.yaml")

	changePassword := k.code("Attaching an archive", 2)
	k.follow(strings.Replace(changePassword, "PASSWORD", "wrong", 1))
	k.stopOldCluster(k.code(emptying, 0)) // The archive cannot be read.
	k.follow(strings.Replace(changePassword, "PASSWORD", "secret", 1))

	k.stopOldCluster(k.code("Starting the servers", 0))
	k.follow(k.code(emptying, 0) + k.code(emptying, 1))

	const heading = "Restoring the archive"
	restore := func(arguments string) string { return strings.Replace(k.code(heading, 1), " ID", " "+arguments, 1) }
	id := k.awaitRestoreHint(k.code(heading, 0))
	k.refuse(k.code("Installing", 4))
	k.refuse(restore(id[:len(id)-1]))
	k.follow(restore(id+" --complete") + k.code("Checking the new cluster", 0))
	k.refuse(restore(id + " --complete"))
	app.use()

	t.Log("Lose all volumes, and restore the archive")
	k.afterLoss(func() { k.follow(restore(k.awaitRestoreHint(k.code(heading, 0)))) })
	k.follow(k.code(files, 0))
	app.use()

	t.Log("Lose all volumes, and replace the archive")
	k.afterLoss(func() {
		restoreFile := k.code("Restoring a backup", 0)
		k.refuse(restoreFile)
		if out := k.follow(strings.TrimSpace(restoreFile) + " --detach"); !strings.Contains(out, "DROP TABLE") {
			t.Fatalf("the restore does not say to drop the table:\n%s", out)
		}

		app.dropArchive()
		k.follow(k.code("Restoring a backup", 1) + k.code(advancing, 1))
	})
	k.awaitAttached()
	app.use()
}

func (k *kubernetes) awaitAttached() {
	sqltest.Eventually(k.t, "the archive is attached", func() bool {
		return strings.Contains(k.follow(k.code("Attaching an archive", 1)), " attached")
	})
}

// awaitRestoreHint repeats a command until it shows the ID to restore. Kubernetes must neither restart the empty pods
// nor send them clients.
func (k *kubernetes) awaitRestoreHint(command string) string {
	container := k.set.Spec.Template.Spec.Containers[0]

	var hint []string
	sqltest.Eventually(k.t, "all pods are live, and one shows the ID to restore", func() bool {
		for name, x := range k.running {
			if !k.passes(name, container.StartupProbe) || !k.passes(name, container.LivenessProbe) {
				return false
			}
			if k.ready(name) {
				k.t.Fatalf("%s is ready without data\n%s", name, x.process.Tail())
			}
		}

		out, _ := k.enter(command)
		hint = restoreHint.FindStringSubmatch(out)
		return hint != nil
	})

	return hint[1]
}
