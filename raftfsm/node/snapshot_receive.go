package node

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"github.com/hashicorp/raft"
)

// Receiving a snapshot from the leader can take minutes on a slow link. hashicorp/raft would read it in its main
// loop, and would process no heartbeats or vote requests in the meantime. If a second node were down, the cluster
// would have no leader for that long. The transport therefore passes a snapshot to raft only after it has been
// received completely.

// incomingPrefix is the name prefix of the temporary file that receives a snapshot. The file is unlinked right
// after it is created.
const incomingPrefix = "arriving-"

// receive reads a complete snapshot from the leader and then passes it to raft.
func (t *transport) receive(rpc raft.RPC, request *raft.InstallSnapshotRequest) {
	whole, err := t.collect(rpc.Reader)
	if err != nil {
		_, _ = io.Copy(io.Discard, rpc.Reader) // Drain the snapshot before responding.
		rpc.Respond(&raft.InstallSnapshotResponse{Term: request.Term}, fmt.Errorf("could not receive the snapshot: %w", err))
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

// collect reads an entire snapshot into an unlinked file in the data directory, or into memory if the node has no
// data directory.
func (n *Node) collect(from io.Reader) (io.ReadCloser, error) {
	dir, ok := n.storage.(*dataDir)
	if !ok {
		var b bytes.Buffer
		_, err := b.ReadFrom(from)
		return io.NopCloser(&b), err
	}
	f, err := os.CreateTemp(dir.path, incomingPrefix)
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
		_ = f.Close() // The file is being discarded.
		return nil, err
	}
	return f, nil
}
