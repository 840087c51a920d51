package main

import (
	"errors"
	"io"
	"strings"
	"testing"

	"seqd/raftfsm/peer"
)

// lossyWriter fails each write that contains its text.
type lossyWriter string

func (w lossyWriter) Write(b []byte) (int, error) {
	if strings.Contains(string(b), string(w)) {
		return 0, io.ErrShortWrite
	}
	return len(b), nil
}

// TestPrintSkippedReportsLostOutput checks that a failed write is reported even if later ones would succeed.
func TestPrintSkippedReportsLostOutput(t *testing.T) {
	reply := peer.SkipReply{Steps: 10, Sequences: 3, AtLimits: 3, AtLimit: []string{"orders", "tickets"}}
	for _, lost := range []string{"advanced", "exhausted", "orders", "tickets", "1 more"} {
		if err := printSkipped(lossyWriter(lost), reply); !errors.Is(err, io.ErrShortWrite) {
			t.Errorf("the line with %q was lost: got %v, want the write error", lost, err)
		}
	}
}
