package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// dataDirs returns the data directory of each command that has one. The flags may be empty.
func dataDirs(t *testing.T, flags string) map[string]string {
	t.Helper()

	dirs := map[string]string{}
	for command, get := range map[string]func(*CLI) string{
		"serve":           func(c *CLI) string { return c.Serve.DataDir },
		"init":            func(c *CLI) string { return c.Init.DataDir },
		"restore backup":  func(c *CLI) string { return c.Restore.DataDir },
		"cluster recover": func(c *CLI) string { return c.Cluster.Recover.DataDir },
	} {
		cli, _, err := parseLine(command + " " + flags)
		must.OK(t, err)

		dirs[command] = get(cli)
		if len(cli.Warnings) > 0 {
			t.Errorf("%s: got the warnings %v", command, cli.Warnings)
		}
	}

	return dirs
}

func TestDataDirIsText(t *testing.T) {
	for text, want := range map[string]string{
		"data-dir: 2027-01-04":                "2027-01-04",
		"data-dir: 007":                       "007",
		"data-dir: 1e3":                       "1e3",
		"data-dir: 1.10":                      "1.10",
		"data-dir: 0x10":                      "0x10",
		"data_dir: True":                      "True",
		"node-id: &name 007\ndata-dir: *name": "007",
		`{"data-dir": 1.10}`:                  "1.10",
		`data-dir: "007"`:                     "007",
		"data-dir: !!str 007":                 "007",
		"data-dir: <nil>":                     "<nil>",
		"data-dir: 'null'":                    "null",
		"data-dir:":                           defaultDataDir,
		"data-dir: ~":                         defaultDataDir,
		"data-dir: null":                      defaultDataDir,
	} {
		t.Chdir(t.TempDir())
		must.OK(t, os.WriteFile("seqd.yaml", []byte(text), 0o600))

		for command, got := range dataDirs(t, "--config seqd.yaml") {
			if got != want {
				t.Errorf("%s with %q: got %q, want %q", command, text, got, want)
			}
		}
	}
}

// TestNodeIDIsStillConverted matters because a node must keep the ID that release 0.1.0 has given it.
func TestNodeIDIsStillConverted(t *testing.T) {
	for _, line := range []string{"serve", "init", "restore f"} {
		cli, _, err := parse(t, withSetting(t, "node-id: 007", line, 0o600)...)
		must.OK(t, err)

		if got := cli.Serve.NodeID + cli.Init.NodeID + cli.Restore.NodeID; got != "7" {
			t.Errorf("%s: got the node ID %q, want 7", line, got)
		}
	}
}

// TestDataDirOfService checks that a relative path refers to the service's working directory.
func TestDataDirOfService(t *testing.T) {
	old := serviceWorkingDir
	t.Cleanup(func() { serviceWorkingDir = old })

	serviceWorkingDir = useService(t, "data-dir: 007")
	want := filepath.Join(serviceWorkingDir, "007")

	for command, got := range dataDirs(t, "") {
		if (got == want) == strings.HasPrefix(command, "serve") {
			t.Errorf("%s: got %q; all commands but the server must use %s", command, got, want)
		}
	}
	if ServiceUserFor(want) == "" {
		t.Errorf("%s does not count as the service's directory", want)
	}
}
