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
	"seqd/raftfsm/node/storage"
)

func TestRestoreOfAttachedData(t *testing.T) {
	for phase, attached := range map[attachment.Phase]bool{
		attachment.Attached: true,
		attachment.Fenced:   true,
		attachment.Detached: false,
	} {
		for _, detach := range []bool{false, true} {
			var file, out bytes.Buffer
			cluster := &codec.Cluster{Archive: attachment.State{Phase: phase, Target: "somewhere"}}
			if err := codec.WriteBackup(&file, codec.BackupInfo{}, codec.Header{Cluster: "c"},
				engine.NewStore(), cluster); err != nil {
				t.Fatal(err)
			}

			dir := filepath.Join(t.TempDir(), "data")
			err := restore(&config.Restore{File: stdio, DataDir: dir, Detach: detach}, &file, &out, io.Discard)

			_, missing := os.Stat(dir)
			if rejected := attached && !detach; (err != nil) != rejected || (missing != nil) != rejected {
				t.Errorf("phase %v, --detach=%t: got %v; data directory: %v", phase, detach, err, missing)
			}
			if strings.Contains(out.String(), "seqd_archive at somewhere") != (attached && detach) {
				t.Errorf("phase %v, --detach=%t: got the output %q", phase, detach, &out)
			}
		}
	}
}

func TestRestoreOfDirectory(t *testing.T) {
	err := restore(&config.Restore{File: t.TempDir(), DataDir: t.TempDir()}, nil, io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "seqd cluster recover --data-dir ") {
		t.Errorf("got %v, want an error that names the recovery", err)
	}
}

// The operator must never be told to drop the table once the new cluster can have its own archive there.
func TestOnlyTheOldTableIsDropped(t *testing.T) {
	for state, want := range map[storage.WaitState]bool{
		storage.AwaitsDrop:     true,
		storage.AcceptsClients: false,
		storage.AwaitsJoins:    false,
		storage.AwaitsAnswers:  false,
		storage.Starting:       false,
		storage.Exited:         false,
	} {
		text := outcome{server: state, serverArchive: "new", oldArchive: "old"}.serverSteps()
		if strings.Contains(text, "seqd_archive") != want {
			t.Errorf("state %c: %s", state, text)
		}
	}
}

func TestRecoveredTestCopyKeepsTheArchive(t *testing.T) {
	before, _, drops := strings.Cut(recoverySteps(t.TempDir(), "production", true), "drop the table")
	if !drops || !strings.Contains(before, testCopy) {
		t.Errorf("the advice to drop the table must follow that for a test copy, but follows %q", before)
	}
}
