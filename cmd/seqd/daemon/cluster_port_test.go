package daemon

import (
	"bytes"
	"log/slog"
	"os"
	"strings"
	"testing"

	"seqd/cmd/seqd/config"
	"seqd/server/certs"
)

// TestClusterKeyIsPrivate checks that a cluster key that others can read is accepted with a warning.
func TestClusterKeyIsPrivate(t *testing.T) {
	set, err := certs.OpenSet(t.TempDir(), 1)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := set.Server([]string{"127.0.0.1"}); err != nil {
		t.Fatal(err)
	}

	for mode, warned := range map[os.FileMode]bool{0o600: false, 0o644: true} {
		if err := os.Chmod(set.Path(certs.ServerKey), mode); err != nil {
			t.Fatal(err)
		}

		cfg := &config.Serve{
			ClusterListen: "127.0.0.1:0",
			ClusterCert:   set.Path(certs.ServerCert),
			ClusterKey:    set.Path(certs.ServerKey),
			ClusterCA:     set.Path(certs.CACert)}
		var log bytes.Buffer

		port, err := openClusterPort(cfg, &refusalAuditor{}, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		if err := port.Close(); err != nil {
			t.Error(err)
		}
		if strings.Contains(log.String(), "anyone who can read it") != warned {
			t.Errorf("mode %v: %s", mode, log.String())
		}
	}
}
