package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"reflect"
	"testing"

	"seqd/cmd/e2e/harness/must"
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

// TestBackupTransfer checks that a part arrives unchanged, from this release as raw bytes, and from 1.0.0 as JSON.
func TestBackupTransfer(t *testing.T) {
	for _, want := range backupParts() {
		current := AdminHandler(partNode{part: want})
		nodes := map[string]Handler{
			"this release": func(ctx context.Context, from Identity, kind byte, body []byte) ([]byte, error) {
				reply, err := current(ctx, from, kind, body)
				if !bytes.HasSuffix(reply, want.Data) || len(reply) > len(want.Data)+100 {
					t.Errorf("%d bytes of data were encoded as %.100q", len(want.Data), reply)
				}
				return reply, err
			},
			"1.0.0": func(context.Context, Identity, byte, []byte) ([]byte, error) {
				return json.Marshal(map[string]BackupPart{"result": want})
			},
		}

		for name, handler := range nodes {
			server := listen(t, node("a"))
			server.Handle(StreamAdmin, handler)

			got, err := listen(t, node("b")).Admin(server.Addr()).Backup(soon(t), BackupRequest{})
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s: got %.100v, %v, want %.100v", name, got, err, want)
			}
		}
	}
}

// TestBackupForEarlierCommand checks that the reply to a request of 1.0.0 is nothing but JSON.
func TestBackupForEarlierCommand(t *testing.T) {
	for _, want := range backupParts() {
		reply, err := AdminHandler(partNode{part: want})(t.Context(), Identity{}, AdminBackup, []byte(`{"token":0}`))
		must.OK(t, err)

		var got struct{ Result BackupPart }
		if err := json.Unmarshal(reply, &got); err != nil || !reflect.DeepEqual(got.Result, want) {
			t.Errorf("got %.100q, %v", reply, err)
		}
	}
}
