package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/node/storage"
)

// createData creates real data directories, so that a change of their files is noticed here.
func createData(t *testing.T, dirs ...string) {
	t.Helper()

	seed := func(id storage.Identity) storage.Seed {
		header := codec.Header{Cluster: id.Cluster, Index: 1, Term: 1}
		return storage.Seed{Header: header, Store: engine.NewStore(), Cluster: &codec.Cluster{}}
	}
	for _, dir := range dirs {
		must.OK(t, storage.Create(dir, "", seed))
	}
}

// wantDataDir checks the directory that each command takes from seqd.yaml, and whether it warns.
func wantDataDir(t *testing.T, want string, warns bool) {
	t.Helper()

	for _, command := range []string{"serve", "restore backup", "cluster recover"} {
		cli, _, err := parseLine(command + " --config seqd.yaml")
		must.OK(t, err)

		got := map[string]string{
			"serve":           cli.Serve.DataDir,
			"restore backup":  cli.Restore.DataDir,
			"cluster recover": cli.Cluster.Recover.DataDir,
		}[command]
		if got != want || (len(cli.Warnings) > 0) != warns {
			t.Errorf("%s: got %q and %v, want %q and warns=%t", command, got, cli.Warnings, want, warns)
		}
	}
}

// useSettings changes to an empty directory, and writes seqd.yaml.
func useSettings(t *testing.T, text string) {
	t.Chdir(t.TempDir())
	must.OK(t, os.WriteFile("seqd.yaml", []byte(text), 0o600))
}

func TestDataDirIsText(t *testing.T) {
	for _, c := range []struct{ line, written, converted string }{
		{"data-dir: 2027-01-04", "2027-01-04", "2027-01-04 00:00:00 +0000 UTC"},
		{"data-dir: 007", "007", "7"},
		{"data-dir: 1e3", "1e3", "1000"},
		{"data-dir: 1.10", "1.10", "1.1"},
		{"data-dir: 0x10", "0x10", "16"},
		{"data_dir: True", "True", "true"},
		{"node-id: &name 007\ndata-dir: *name", "007", "7"},
		{`{"data-dir": 1.10}`, "1.10", "1.1"},
		{"data-dir:", "./seqd-data", "<nil>"},
		{"data-dir: ~", "./seqd-data", "<nil>"},
		{"data-dir: null", "./seqd-data", "<nil>"},
	} {
		t.Run(c.line, func(t *testing.T) {
			useSettings(t, c.line)
			wantDataDir(t, c.written, false)

			must.OK(t, os.MkdirAll(filepath.Join(c.converted, "lost+found"), 0o700))
			wantDataDir(t, c.written, false)

			createData(t, c.converted)
			wantDataDir(t, c.converted, false)

			createData(t, c.written)
			wantDataDir(t, c.converted, true)

			must.OK(t, os.Rename(c.converted, "aside"))
			wantDataDir(t, c.written, false)

			must.OK(t, os.Symlink(c.written, c.converted))
			wantDataDir(t, c.converted, false)
		})
	}
}

func TestDataDirWithoutConversion(t *testing.T) {
	for value, want := range map[string]string{
		`"007"`: "007", `'7'`: "7", "!!str 007": "007", "7": "7", "true": "true", "<nil>": "<nil>",
	} {
		useSettings(t, "data-dir: "+value)
		createData(t, "7", "007", "true", "<nil>")
		wantDataDir(t, want, false)
	}
}

func TestDataDirNamedNull(t *testing.T) {
	useSettings(t, "data-dir: null")
	createData(t, "null")
	wantDataDir(t, "null", false)

	createData(t, defaultDataDir)
	wantDataDir(t, defaultDataDir, false)
}

// The server must report a damaged or inaccessible directory, instead of starting a new cluster beside it.
func TestUnusableConvertedDataDir(t *testing.T) {
	for files, want := range map[string]string{
		"7/identity.json":          "7",
		"7/raft.db":                "7",
		"7/recovered":              "7",
		"7/initializing 7/raft.db": "007",
		"7/lock 7/notes.txt":       "007",
		"7":                        "007",
	} {
		useSettings(t, "data-dir: 007")
		for file := range strings.FieldsSeq(files) {
			must.OK(t, os.MkdirAll(filepath.Dir(file), 0o700))
			must.OK(t, os.WriteFile(file, nil, 0o600))
		}

		wantDataDir(t, want, false)
	}

	useSettings(t, "data-dir: 007")
	must.OK(t, os.Symlink("7", "7")) // Unlike a lack of permission, a loop stops root too.
	wantDataDir(t, "7", false)
}

func TestNodeIDIsStillConverted(t *testing.T) {
	if s, err := withFile(t, "node-id: 01\n"); err != nil || s.NodeID != "1" {
		t.Errorf("the node ID is not read as in release 0.1.0: %+v, %v", s, err)
	}
}

// The service's directories are in its own working directory, and not in that of the command.
func TestDataDirOfService(t *testing.T) {
	old := serviceWorkingDir
	t.Cleanup(func() { serviceWorkingDir = old })

	serviceWorkingDir = useService(t, "data-dir: 007")
	written := filepath.Join(serviceWorkingDir, "007")
	converted := filepath.Join(serviceWorkingDir, "7")

	check := func(want string, warns bool) {
		t.Helper()

		for _, command := range []string{"restore backup", "cluster recover"} {
			_, notes, err := parseLine(command)
			must.OK(t, err)

			if !strings.Contains(notes, "data directory "+want+",") || strings.Contains(notes, "warning") != warns {
				t.Errorf("%s: got %q, want %s and warns=%t", command, notes, want, warns)
			}
		}

		if ServiceUserFor(want) == "" {
			t.Errorf("%s does not count as the service's directory", want)
		}
	}

	createData(t, "7")
	check(written, false)

	createData(t, converted)
	check(converted, false)

	createData(t, written)
	check(converted, true)
}
