package config

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/otheruser"
)

// TestUnreadableService checks that no command uses another target without saying so.
func TestUnreadableService(t *testing.T) {
	dir := useService(t, "listen: 127.0.0.1:6433\ndata-dir: DIR/data")
	must.OK(t, os.Chmod(ServiceFile, 0))
	must.OK(t, os.Chmod(filepath.Dir(dir), 0o755))

	tables := socketTables
	socketTables = nil // This user may run another server on the default port.
	t.Cleanup(func() { socketTables = tables })

	check := func() {
		for line, fails := range map[string]bool{
			"health": true, "cluster status": true, "backup file": true, "cluster recover": true,
			"health --node 192.0.2.1:5533":                           false,
			"health --cluster-cert a --cluster-key b --cluster-ca c": false,
		} {
			_, notes, err := parseLine(line)
			if err != nil {
				notes = err.Error()
			}
			if (err != nil) != fails || !strings.Contains(notes, "use sudo") {
				t.Errorf("%s: got %v and %q; want advice to use sudo, and a failure: %t", line, err, notes, fails)
			}
		}

		for _, line := range []string{"serve", "cert", "restore f --dry-run", "health --config " + os.DevNull} {
			if _, notes, err := parseLine(line); err != nil || notes != "" {
				t.Errorf("%s: got %v and %q, want neither", line, err, notes)
			}
		}
	}

	if os.Geteuid() == 0 {
		otheruser.Do(t, check)
	} else {
		check()
	}
}

func TestPrivateServerOnThePortOfTheService(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	useService(t, strings.ReplaceAll(serviceWithTLS, "7533", portOf(l.Addr().String())))
	ServiceUser = "nobody"

	for _, running := range []bool{true, false} {
		cli, _, err := parseLine("cluster status --node " + l.Addr().String())
		if err != nil || (cli.Cluster.ClusterCert == "") != running {
			t.Errorf("private server running: %v; got %+v, %v", running, cli, err)
		}
		_ = l.Close()
	}
}
