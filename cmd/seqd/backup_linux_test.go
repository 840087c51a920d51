package main

import (
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/seqd/config"
)

func TestBackupRejectsTerminal(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	must.OK(t, err)
	defer terminal.Close()
	err = backup(&config.Backup{File: stdio}, terminal, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "is a terminal") {
		t.Errorf("got %v", err)
	}
}
