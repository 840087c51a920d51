package install

import (
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
)

const stepOne = "1. Stop the old cluster and its clients"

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

// stopOldCluster takes step 1 of a restore. It then tries to start the servers although the new cluster has no source,
// which must leave the old data in place.
func (k *kubernetes) stopOldCluster(prematureStart string) {
	k.t.Helper()

	k.follow(k.code(stepOne, 0))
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

// storedIDs is the file for seqd advance, without its line for seqd. The key is ahead of seqd, so the command needs
// its temporary file.
const storedIDs = `
databases:
  shop: postgres://seqd:secret@%s/seqd
sequences:
  orders:
    keys: counters
    queries: {shop: "SELECT 'acme', 1000000"}
    queries-without-key: none
`

// postgres starts a PostgreSQL that the pods can reach, with the role and the database seqd, and returns its address.
func (k *kubernetes) postgres() string {
	l, err := net.Listen("tcp", k.lab.ClientAddr()+":0")
	must.OK(k.t, err)
	serveArchive(k.t, l)
	return l.Addr().String()
}

// TestPodRestores follows the manual's procedures that end with a hold.
func TestPodRestores(t *testing.T) {
	k := newKubernetes(t)
	k.sql("seqd-0", "create extension seqd_keys")
	k.sql("seqd-0", "select nextval('orders', 'acme')")
	k.follow(k.code("Getting a backup file", 0))
	k.follow(`echo 'COMMENT ON SEQUENCE orders IS NULL' >lost-changes.sql`)

	procedure := manual.Section(t, kubernetesPage, "Restoring and recovering")
	server := regexp.MustCompile("`(seqd: [^`]*)`").FindStringSubmatch(procedure)
	file := server[1] + fmt.Sprintf(storedIDs, k.postgres())
	must.OK(t, os.WriteFile(filepath.Join(k.shell.Dir, "ids.yaml"), []byte(file), 0o600))

	last := k.nextvalAfter(0)
	start := k.code("Starting the servers", 0)
	for _, heading := range []string{"Restoring a backup", "Recovering from loss of quorum", "Merging the nodes' data"} {
		t.Log(heading)
		k.stopOldCluster(start)
		scripts := manual.Code(t, kubernetesPage, heading)
		finish := start
		if heading == "Restoring a backup" {
			scripts, finish = nil, k.code("Emptying the volumes", 0)+scripts[0]
		}

		for _, script := range scripts {
			k.follow(script)
		}

		old := k.directories("data") + k.directories("data.*")
		k.expectHold(finish)
		if aside := k.directories("data.*"); aside != old {
			t.Errorf("%d old data directories are kept aside, want %d", aside, old)
		}

		k.follow(k.code("Repeating the lost changes", 0))
		k.follow(k.code("3. Advance and resume the sequences", 0))
		last = k.nextvalAfter(last)

		k.refuse(start)
		k.refuse(k.code("Emptying the volumes", 0))
		k.refuse(k.code("Restoring a backup", 0))
		k.follow(k.code("3. Advance and resume the sequences", 0))
		last = k.nextvalAfter(last)
	}
}

// TestPodArchive follows the manual to attach an archive, to rehearse a restore from it, and to restore it.
func TestPodArchive(t *testing.T) {
	k := newKubernetes(t)
	k.follow(strings.NewReplacer("PASSWORD", "secret", "HOST", k.postgres()).Replace(k.code("Attaching an archive", 0)))
	k.follow(k.code("Updating", 0))
	sqltest.Eventually(t, "the archive is attached", func() bool {
		return strings.Contains(k.follow(k.code("Attaching an archive", 1)), " attached")
	})

	const files = "Getting a backup file"
	start, _, _ := strings.Cut(k.code(files, 1), "kubectl exec") // The volume has no backups to list.
	k.follow(start + k.code(files, 3) + k.code(files, 4))

	const heading = "Restoring the archive"
	k.follow("mv seqd.yaml attached.yaml; cp seqd.yaml.bak seqd.yaml")
	k.stopOldCluster(k.code(heading, 0)) // The manifest has no archive.
	k.follow("mv attached.yaml seqd.yaml")

	changePassword := k.code("Attaching an archive", 2)
	k.follow(strings.Replace(changePassword, "PASSWORD", "wrong", 1))
	k.stopOldCluster(k.code(heading, 0)) // The archive cannot be read.
	k.follow(strings.Replace(changePassword, "PASSWORD", "secret", 1))

	k.stopOldCluster(k.code("Starting the servers", 0))
	k.follow(k.code(heading, 0) + k.code("Emptying the volumes", 0))
	id := k.awaitRestoreHint(k.code(heading, 1))
	k.refuse(k.code("Installing", 4))
	k.refuse(strings.Replace(k.code(heading, 2), " ID", " "+id[:len(id)-1], 1))

	restore := strings.Replace(k.code(heading, 2), " ID", " "+id+" --complete", 1)
	k.follow(restore)
	k.refuse(restore)
	k.nextvalAfter(10_000_000) // A restore skips the margin.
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
