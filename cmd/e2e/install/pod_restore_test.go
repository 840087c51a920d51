package install

import (
	"fmt"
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

// stopOldCluster takes step 1 of a restore. Each volume must keep its data, under a name that no server reads.
func (k *kubernetes) stopOldCluster() {
	k.t.Helper()

	const heading = "1. Stop the old cluster and its clients"
	k.follow(k.code(heading, 0) + k.code(heading, 2))

	old := strings.TrimSpace(k.follow("echo $old"))
	for i := range 3 {
		volume := k.volume(fmt.Sprint("data-seqd-", i))
		if _, err := os.Stat(filepath.Join(volume, "data")); err == nil {
			k.t.Errorf("seqd-%d could start from its old data", i)
		}

		_, err := os.Stat(filepath.Join(volume, old, "identity.json"))
		must.OK(k.t, err)
	}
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
	for _, heading := range []string{"Restoring a backup", "Recovering from loss of quorum", "Merging the nodes' data"} {
		t.Log(heading)
		k.stopOldCluster()
		k.follow(strings.Join(manual.Code(t, kubernetesPage, heading), ""))

		if out, _ := k.enter(k.code("Starting the servers", 0)); !strings.Contains(out, "degraded: on hold") {
			t.Fatalf("the cluster does not report a hold:\n%s", out)
		}

		k.follow(k.code("Repeating the lost changes", 0))
		k.follow(k.code("3. Advance and resume the sequences", 0))
		last = k.nextvalAfter(last)
	}
}

// TestPodArchive follows the manual to attach an archive, to rehearse a restore from it, and to restore it.
func TestPodArchive(t *testing.T) {
	k := newKubernetes(t)
	k.follow(strings.Replace(k.code("Attaching an archive", 0), "PASSWORD@HOST", "secret@"+k.postgres(), 1))
	k.follow(k.code("Updating", 0))
	sqltest.Eventually(t, "the archive is attached", func() bool {
		return strings.Contains(k.follow(k.code("Attaching an archive", 1)), " attached")
	})

	const files = "Getting a backup file"
	start, _, _ := strings.Cut(k.code(files, 1), "kubectl exec") // The volume has no backups to list.
	k.follow(start + k.code(files, 3) + k.code(files, 4))

	const heading = "Restoring the archive"
	k.stopOldCluster()
	k.follow(k.code(heading, 0))
	id := k.awaitRestoreHint(k.code(heading, 1))
	k.follow(strings.Replace(k.code(heading, 2), "=ID", "="+id, 1))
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
