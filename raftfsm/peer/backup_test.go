package peer

import (
	"bytes"
	"context"
	"reflect"
	"strings"
	"testing"
)

// partNode is an Admin whose backup consists of one part.
type partNode struct {
	Admin
	part BackupPart
}

func (n partNode) Backup(context.Context, BackupRequest) (BackupPart, error) { return n.part, nil }

// backupParts returns parts whose data is empty, resembles the framing of a reply, or has every byte.
func backupParts() []BackupPart {
	var all []byte
	for b := range 4096 {
		all = append(all, byte(b))
	}

	return []BackupPart{
		{},
		{Token: 1, Data: []byte("\n")},
		{Data: []byte("\n{\"result\":{}}\n\n")},
		{Token: 1 << 63, Data: all, Receipt: 7, Stale: true},
	}
}

// TestBackupTransfer checks that a part arrives unchanged, and as raw bytes.
func TestBackupTransfer(t *testing.T) {
	for _, want := range backupParts() {
		server := listen(t, node("a"))
		server.Handle(StreamAdmin, func(ctx context.Context, from Identity, kind byte, body []byte) ([]byte, error) {
			reply, err := AdminHandler(partNode{part: want})(ctx, from, kind, body)
			if !bytes.HasSuffix(reply, want.Data) || len(reply) > len(want.Data)+100 {
				t.Errorf("%d bytes of data were encoded as %.100q", len(want.Data), reply)
			}
			return reply, err
		})

		got, err := listen(t, node("b")).Admin(server.Addr()).Backup(soon(t), BackupRequest{Token: 1})
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %.100v, %v, want %.100v", got, err, want)
		}
	}
}

func TestBackupOfOldNodeNamesTheCause(t *testing.T) {
	server := listen(t, node("a"))
	server.Handle(StreamAdmin, func(context.Context, Identity, byte, []byte) ([]byte, error) {
		return []byte(`{"result":{"token":0,"data":"c2VxZA=="}}`), nil
	})

	_, err := listen(t, node("b")).Admin(server.Addr()).Backup(soon(t), BackupRequest{})
	if err == nil || !strings.Contains(err.Error(), "before 2.0.0") {
		t.Errorf("got %v, want an error about the node's release", err)
	}
}
