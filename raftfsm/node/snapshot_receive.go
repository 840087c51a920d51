package node

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"github.com/hashicorp/raft"
)

// A snapshot from the leader takes a while to arrive, minutes on a slow link. raft would read it
// in its main loop, and meanwhile hear no heartbeat and vote for nobody. If a second node were
// down, the cluster would be without a leader for as long. So raft gets a snapshot only when all
// of it is there.

// The file in which a snapshot arrives has a name that begins with arriving, for the moment
// between its creation and the removal of its name.
const arriving = "arriving-"

// receive reads a snapshot that the leader sends, and gives it to raft when all of it is there.
func (t *transport) receive(rpc raft.RPC, request *raft.InstallSnapshotRequest) {
	whole, err := t.collect(rpc.Reader)
	if err != nil {
		_, _ = io.Copy(io.Discard, rpc.Reader) // the answer comes behind it
		rpc.Respond(&raft.InstallSnapshotResponse{Term: request.Term}, fmt.Errorf("the snapshot did not arrive: %w", err))
		return
	}
	defer whole.Close()
	answers, answer := make(chan raft.RPCResponse, 1), rpc.RespChan
	rpc.Reader, rpc.RespChan = whole, answers
	t.deliver(rpc)
	select {
	case x := <-answers:
		answer <- x
	case <-t.closed:
	}
}

// collect reads a snapshot to its end, into a file without a name in the data folder, or
// into memory if the node keeps nothing.
func (n *Node) collect(from io.Reader) (io.ReadCloser, error) {
	dir, ok := n.home.(*dataDir)
	if !ok {
		var b bytes.Buffer
		_, err := b.ReadFrom(from)
		return io.NopCloser(&b), err
	}
	f, err := os.CreateTemp(dir.path, arriving)
	if err != nil {
		return nil, err
	}
	err = os.Remove(f.Name())
	if err == nil {
		_, err = io.Copy(f, from)
	}
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		_ = f.Close() // it is gone
		return nil, err
	}
	return f, nil
}
