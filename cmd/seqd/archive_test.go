package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/seqd/config"
	"seqd/engine"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/codec"
)

func TestRestoreOfAttachedData(t *testing.T) {
	for phase, attached := range map[attachment.Phase]bool{
		attachment.Attached: true,
		attachment.Fenced:   true,
		attachment.Detached: false,
	} {
		for _, detach := range []bool{false, true} {
			var file, warnings bytes.Buffer
			cluster := &codec.Cluster{Archive: attachment.State{Phase: phase, Target: "somewhere"}}
			if err := codec.WriteBackup(&file, codec.BackupInfo{}, codec.Header{Cluster: "c"},
				engine.NewStore(), cluster); err != nil {
				t.Fatal(err)
			}

			dir := filepath.Join(t.TempDir(), "data")
			err := restore(&config.Restore{File: stdio, DataDir: dir, Detach: detach}, &file, io.Discard, &warnings)

			_, missing := os.Stat(dir)
			if rejected := attached && !detach; (err != nil) != rejected || (missing != nil) != rejected {
				t.Errorf("phase %v, --detach=%t: got %v; data directory: %v", phase, detach, err, missing)
			}
			if strings.Contains(warnings.String(), "somewhere does not cover") != (attached && detach) {
				t.Errorf("phase %v, --detach=%t: got the warnings %q", phase, detach, &warnings)
			}
		}
	}
}
