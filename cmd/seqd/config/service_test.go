package config

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/otheruser"
	"seqd/server/certs"
)

// useService creates a service that the current user runs, and changes to an empty working directory. In the
// settings, DIR stands for the directory that is returned.
func useService(t *testing.T, settings string) (dir string) {
	t.Helper()

	me := otheruser.Current(t)

	dir = t.TempDir()
	oldFile := ServiceFile
	oldUser := ServiceUser
	t.Cleanup(func() {
		ServiceFile = oldFile
		ServiceUser = oldUser
	})

	ServiceFile = filepath.Join(dir, "seqd.yaml")
	ServiceUser = me.Username
	if err := os.WriteFile(ServiceFile, []byte(strings.ReplaceAll(settings, "DIR", dir)), 0o644); err != nil {
		t.Fatal(err)
	}

	t.Chdir(t.TempDir())
	return dir
}

// parseLine parses a command line, and also returns what was written to standard error.
func parseLine(line string) (*CLI, string, error) {
	var notes strings.Builder
	cli, _, err := Parse(strings.Fields(line), io.Discard, &notes, func(int) {})
	return cli, notes.String(), err
}

const serviceWithTLS = "cluster-listen: 0.0.0.0:7533\ncluster-advertise: 192.0.2.1:7533\n" +
	"cluster-cert: DIR/192.0.2.1.pem\ncluster-key: DIR/192.0.2.1.key\ncluster-ca: DIR/ca.pem\n"

func TestServiceAddressAndCertificates(t *testing.T) {
	for _, c := range []struct {
		settings, line, variable, node string
		certificates, noted            bool
	}{
		{settings: "listen: [127.0.0.1:6433, 127.0.0.1:9]\nmisspelled: 1", node: "127.0.0.1:6533", noted: true},
		{settings: "cluster_listen: '127.0.0.2:7000'", node: "127.0.0.2:7000", noted: true},
		{settings: serviceWithTLS, node: "127.0.0.1:7533", certificates: true, noted: true},
		{settings: serviceWithTLS, line: "--node 192.0.2.2:5533", node: "192.0.2.2:5533",
			certificates: true, noted: true},
		{settings: serviceWithTLS, line: "--node localhost:7533", node: "localhost:7533",
			certificates: true, noted: true},
		{settings: serviceWithTLS, line: "--node 127.0.0.1:5534", node: "127.0.0.1:5534"},
		{settings: serviceWithTLS, variable: "127.0.0.1:5534", node: "127.0.0.1:5534"},
		{settings: serviceWithTLS, line: "--config " + os.DevNull, node: "127.0.0.1:5533"},
		{settings: serviceWithTLS, line: "--cluster-cert a --cluster-key b --cluster-ca c",
			node: "127.0.0.1:7533", noted: true},
	} {
		dir := useService(t, c.settings)
		t.Setenv("SEQD_NODE", c.variable)

		for _, command := range []string{"backup file ", "cluster status "} {
			cli, notes, err := parseLine(command + c.line)
			if err != nil {
				t.Fatal(err)
			}

			got := cli.Cluster.AnyNode
			if command == "backup file " {
				got = cli.Backup.AnyNode
			}
			if got.Node != c.node || (got.ClusterCA == dir+"/ca.pem") != c.certificates ||
				strings.Contains(notes, ServiceFile) != c.noted {
				t.Errorf("%s%+v: got %+v and %q", command, c, got, notes)
			}
		}
	}
}

func TestServiceWithCertificateForOneName(t *testing.T) {
	set, err := certs.OpenSet(useService(t, serviceWithTLS), 1)
	if err == nil {
		_, _, _, err = set.Node([]string{"192.0.2.1"})
	}
	if err != nil {
		t.Fatal(err)
	}
	if cli, _, err := parseLine("cluster status"); err != nil || cli.Cluster.Node != "192.0.2.1:7533" {
		t.Errorf("%+v, %v", cli, err)
	}
}

func TestUnusableService(t *testing.T) {
	for settings, want := range map[string]string{
		"cluster-listen: off": "disables the cluster port", "cluster-listen: no": "disables the cluster port",
		"listen: [": "--config /dev/null",
	} {
		useService(t, settings)
		if _, _, err := parseLine("backup file"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", settings, err)
		}
		if _, notes, err := parseLine("serve"); err != nil || strings.Contains(notes, ServiceFile) {
			t.Errorf("the server read the service's file: %q, %v", notes, err)
		}
	}
}

func TestServiceDirectories(t *testing.T) {
	for _, c := range []struct{ line, existing, want string }{
		{"restore f", "", "DIR/data n1"},
		{"restore f", "DIR/data/lost+found", "DIR/data n1"},
		{"restore f", "DIR/data/waiting", "DIR/data n1"},
		{"restore f", "DIR/data/identity.json", "./seqd-data "},
		{"restore f", "seqd-data", "./seqd-data "},
		{"restore f --data-dir ./seqd-data", "", "./seqd-data "},
		{"restore f --data-dir DIR/data", "", "DIR/data n1"},
		{"restore f --node-id n2", "", "DIR/data n2"},
		{"cluster recover", "", "DIR/data"},
		{"cluster recover --yes", "", "to recover the packaged seqd service instead, pass --data-dir DIR/data"},
		{"cluster recover --yes", "seqd-data", "./seqd-data"},
		{"cert", "DIR/tls/ca.pem", "DIR/tls"},
		{"cert", "", "./seqd-tls"},
		{"cert 192.0.2.9", "DIR/tls/ca.pem", "./seqd-tls"},
		{"cert --bundle 192.0.2.9", "DIR/tls/ca.pem", "./seqd-tls"},
		{"cert --bundle 192.0.2.8 192.0.2.9", "", "--bundle db1 --bundle db2 --bundle db3"},
	} {
		expand := strings.NewReplacer("DIR", useService(t,
			"data-dir: DIR/data\nnode-id: n1\ntls-cert: DIR/tls/server.pem")).Replace
		if err := os.MkdirAll(filepath.Clean(expand(c.existing)), 0o700); err != nil {
			t.Fatal(err)
		}

		cli, _, err := parseLine(expand(c.line))
		var got string
		switch {
		case err != nil:
			got = err.Error()
		case strings.HasPrefix(c.line, "restore"):
			got = cli.Restore.DataDir + " " + cli.Restore.NodeID
		case strings.HasPrefix(c.line, "cert"):
			got = cli.Cert.Dir
		default:
			got = cli.Cluster.Recover.DataDir
		}

		want := expand(c.want)
		if got != want && (err == nil || !strings.Contains(c.want, "--") || !strings.HasSuffix(got, want)) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestInitReadsServiceFile(t *testing.T) {
	const service, other = "DIR/data n1 app", "DIR/other  "
	for _, c := range []struct {
		variable, line, want string
		asksServer           bool
	}{
		{"", "", service, true},
		{"", "--data-dir DIR/data", service, false},
		{"", "--database shop", "DIR/data n1 shop", true},
		{"DIR/data", "", service, true},
		{"DIR/other", "", other, true},
		{"", "--data-dir DIR/other", other, false},
		{"", "--config " + os.DevNull, "./seqd-data  ", true},
	} {
		expand := strings.NewReplacer("DIR", useService(t, "data-dir: DIR/data\nnode-id: n1\ndatabase: app")).Replace
		t.Setenv("SEQD_DATA_DIR", expand(c.variable))

		cli, notes, err := parseLine(expand("init " + c.line))
		must.OK(t, err)

		i := cli.Init
		got := i.DataDir + " " + i.NodeID + " " + i.Database
		noted := strings.Count(notes, ServiceFile) == 1
		if got != expand(c.want) || noted != (i.NodeID != "") || (i.Beside != Addresses{}) != c.asksServer {
			t.Errorf("%+v: got %q, the addresses %v and the notes %q", c, got, i.Beside, notes)
		}
	}
}

// TestInitOfServiceReadsPipe matters because the command line is parsed again with the service's file.
func TestInitOfServiceReadsPipe(t *testing.T) {
	useService(t, "data-dir: DIR/data")

	r, w, err := os.Pipe()
	must.OK(t, err)
	defer r.Close()
	_, err = w.WriteString("secret\n")
	must.OK(t, errors.Join(err, w.Close()))

	cli, _, err := parseLine(fmt.Sprint("init --password-file /dev/fd/", r.Fd()))
	if err != nil || cli.Init.Password != "secret" {
		t.Errorf("got %+v and %v", cli, err)
	}
}

func TestRestoreUsesArchiveOfService(t *testing.T) {
	for line, want := range map[string]string{
		"":                     "u 5",
		"--archive v":          "v 5",
		"--archive-margin 6":   "u 6",
		"--data-dir DIR/data":  "u 5",
		"--data-dir DIR/other": "",
	} {
		dir := useService(t, "data-dir: DIR/data\narchive: u\narchive-margin: 5")
		cli, _, err := parseLine("restore --from-archive a " + strings.ReplaceAll(line, "DIR", dir))
		must.OK(t, err)

		got := cli.Restore.Archive
		if margin := cli.Restore.ArchiveMargin; margin != nil {
			got += fmt.Sprint(" ", *margin)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestServiceDirectoryWithVariable(t *testing.T) {
	for _, dir := range []string{"$STATE_DIRECTORY", "DIR/${INSTANCE}", "~/data"} {
		useService(t, "data-dir: "+dir)
		for _, line := range []string{"restore f", "cluster recover"} {
			if _, _, err := parseLine(line); err == nil || !strings.Contains(err.Error(), "data directory is unknown") {
				t.Errorf("%s with %s: %v", line, dir, err)
			}
		}
	}
}
