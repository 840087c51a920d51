package initdb

import (
	"path/filepath"
	"testing"

	"seqd/cmd/e2e/harness/seqdserver"
)

// TestEphemeralWithDataDirectory checks that a stray setting cannot put an ephemeral server in the place of a real one.
func TestEphemeralWithDataDirectory(t *testing.T) {
	t.Parallel()

	home := files(t, map[string]string{"seqd.yaml": "data-dir: seqd-data"})
	data := filepath.Join(home, "seqd-data")
	initialize(t, "", "--data-dir", data)
	before := contents(t, data)

	for _, c := range []struct {
		variable, flag string
		refuses        bool
	}{
		{"SEQD_EPHEMERAL=true", "--data-dir=" + data, true},
		{"SEQD_EPHEMERAL=true", "--config=seqd.yaml", true},
		{"SEQD_DATA_DIR=seqd-data", "--ephemeral", true},

		{"SEQD_DATA_DIR=", "--ephemeral", false}, // Nothing names the default directory.
		{"SEQD_DATA_DIR=missing", "--ephemeral", false},
		{"SEQD_DATA_DIR=.", "--ephemeral", false},
	} {
		cmd := seqdserver.Cmd(t.Context(), c.flag, "--listen=127.0.0.1:0", "--cluster-listen=off")
		cmd.Dir = home
		cmd.Env = append(cmd.Env, c.variable)

		if s := launch(t, cmd, ""); c.refuses {
			s.exits(2, data+" holds a cluster", "remove --ephemeral")
		} else {
			s.await("ready:").stop()
		}
	}

	cmd := seqdserver.Cmd(t.Context(), "run", "--", "true")
	cmd.Env = append(cmd.Env, "SEQD_DATA_DIR="+data)
	launch(t, cmd, "").exits(0)

	if contents(t, data) != before || exists(home, "missing") {
		t.Error("an ephemeral server has written to a data directory")
	}

	start(t, "", "--data-dir", data).await("ready:")
	start(t, "", "--data-dir", data, "--ephemeral").exits(2, "holds a cluster")

	empty := t.TempDir()
	start(t, "", "--data-dir", empty).waitsIn(empty)
	start(t, "", "--data-dir", empty, "--ephemeral").await("ready:")
}
