package install

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/netlab"
)

// testArchiveTLS checks which CAs the image trusts for an archive. No public CA signs a test's certificate, so the test
// appends its own CA to the image's file, which shows that seqd reads that file.
func testArchiveTLS(t *testing.T, i *image, lab *netlab.Lab) {
	l, err := net.Listen("tcp", lab.ClientAddr()+":0")
	must.OK(t, err)
	ca, _ := serveArchive(t, l)
	url := "postgres://seqd:secret@" + l.Addr().String() + "/seqd?"

	mounts := []mount{i.volume(t, "/var/lib/seqd"), {ca, "/etc/provider.pem"}}
	i.create(t, ownNetwork, nil, mounts...).expect(0, "created cluster", i.Entrypoint[0], "init")
	start := func(parameters string) *container {
		return i.create(t, lab.Prefix(0), nil, mounts...).start("--archive", url+parameters)
	}

	expectAttached := func(parameters string) {
		c := start(parameters)
		c.await(func() bool {
			status, _ := c.command(imageUser, "seqd", "cluster", "status").Output()
			return strings.Contains(string(status), " attached,") && c.healthy()
		})

		c.expect(0, "", "psql", "-c", "CREATE SEQUENCE s", "-c", "DROP SEQUENCE s") // A commit waits for the archive.
		c.stop()
	}

	expectAttached("")

	rejecting := start("sslmode=verify-full")
	rejecting.await(func() bool { return strings.Contains(rejecting.process.Tail(), "unknown authority") })
	rejecting.stop()

	expectAttached("sslmode=verify-full&sslrootcert=/etc/provider.pem")

	file := filepath.Join(i.root, "etc/ssl/certs/ca-certificates.crt")
	public, err := os.ReadFile(file)
	must.OK(t, err)
	own, err := os.ReadFile(ca)
	must.OK(t, err)
	must.OK(t, os.WriteFile(file, slices.Concat(public, own), 0)) // The file keeps its mode.

	expectAttached("sslmode=verify-full")
	expectAttached("sslrootcert=system")
}
