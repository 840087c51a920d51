package simcluster

import (
	"bytes"
	"context"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/node/transport"
)

// wire lies between a node's transport and its connections. It checks every Raft message against the rules, and lets a
// single incoming request have a mishap.
type wire struct {
	transport.Network
	l     *process
	rpcs  chan raft.RPC
	open  context.Context // Canceled by Close.
	close context.CancelFunc
}

// mishap is what happens to one request. The zero value delivers it normally.
type mishap struct {
	lost          bool // The request fails without arriving.
	unanswered    bool // The request fails after it has been handled.
	before, after time.Duration
	// late, if set, delivers a copy of the request when it returns.
	late func(context.Context)
	// unlimited sends the leader's own commit index, as releases up to 0.6.0 do.
	unlimited bool
}

var errMishap = errors.New("the connection was reset")

func (l *process) newWire(n transport.Network) transport.Network {
	w := &wire{Network: n, l: l, rpcs: make(chan raft.RPC)}
	w.open, w.close = context.WithCancel(context.Background())
	toConsumer := func(rpc raft.RPC) {
		select {
		case w.rpcs <- rpc:
		case <-w.open.Done():
		}
	}

	go func() {
		for {
			select {
			case rpc := <-n.Consumer():
				go w.receive(rpc, toConsumer)
			case <-w.open.Done():
				return
			}
		}
	}()

	return w
}

func (w *wire) Consumer() <-chan raft.RPC { return w.rpcs }

func (w *wire) SetHeartbeatHandler(handle func(raft.RPC)) {
	w.Network.SetHeartbeatHandler(func(rpc raft.RPC) { w.receive(rpc, handle) })
}

func (w *wire) Close() error {
	w.close()
	return w.Network.Close()
}

// check calls f unless the process can no longer reach other nodes, and reports whether it did.
func (w *wire) check(f func(*watcher, *image)) bool {
	return w.open.Err() == nil && w.l.disk.check(f)
}

func (w *wire) receive(rpc raft.RPC, handle func(raft.RPC)) {
	var x mishap
	if choose := w.l.m.mishaps.Load(); choose != nil {
		x = (*choose)(w.l, rpc.Command)
	}
	if a, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && x.unlimited && !isHeartbeat(a) {
		w.check(func(g *watcher, _ *image) { a.LeaderCommitIndex = max(a.LeaderCommitIndex, g.leaders[a.Term].commit) })
	}
	if ((x.lost || x.late != nil) && !w.copyLater(&rpc, x.late, handle)) || x.lost {
		rpc.Respond(nil, errMishap)
		return
	}

	_ = sleep(w.open, x.before)
	answer := w.deliver(rpc, handle)
	_ = sleep(w.open, x.after)

	if x.unanswered {
		answer = raft.RPCResponse{Error: errMishap}
	}

	rpc.RespChan <- answer
}

// copyLater reads the whole request, and delivers a copy when wait returns, unless wait is nil.
func (w *wire) copyLater(rpc *raft.RPC, wait func(context.Context), handle func(raft.RPC)) (ok bool) {
	again := raft.RPC{Command: rpc.Command}
	if rpc.Reader != nil {
		data, err := io.ReadAll(rpc.Reader)
		if err != nil {
			return false
		}
		rpc.Reader, again.Reader = bytes.NewReader(data), bytes.NewReader(data)
	}

	if wait != nil {
		go func() {
			wait(w.open)
			w.deliver(again, handle)
		}()
	}

	return true
}

// deliver passes a request to the node, and checks the response.
func (w *wire) deliver(rpc raft.RPC, handle func(raft.RPC)) raft.RPCResponse {
	var before arrival
	answer := make(chan raft.RPCResponse, 1)
	if w.check(func(g *watcher, i *image) { before = g.receives(i, rpc.Command) }) {
		handle(raft.RPC{Command: rpc.Command, Reader: rpc.Reader, RespChan: answer})
	}

	select {
	case x := <-answer:
		if x.Error != nil || w.check(func(g *watcher, i *image) { g.answers(i, before, rpc.Command, x.Response) }) {
			return x
		}
	case <-w.open.Done():
	}

	return raft.RPCResponse{Error: errGone}
}

// send checks a request, makes the call, and records the response.
func (w *wire) send(to raft.ServerID, request, response any, call func() error) error {
	if !w.check(func(g *watcher, i *image) { g.sends(i, string(to), request) }) {
		return errGone
	}

	err := call()
	if err == nil && !w.check(func(g *watcher, _ *image) { g.hears(string(to), request, response) }) {
		return errGone
	}

	return err
}

func (w *wire) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse,
) error {
	return w.send(id, a, r, func() error { return w.Network.AppendEntries(id, to, a, r) })
}

func (w *wire) InstallSnapshot(
	id raft.ServerID,
	to raft.ServerAddress,
	a *raft.InstallSnapshotRequest,
	r *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	return w.send(id, a, r, func() error { return w.Network.InstallSnapshot(id, to, a, r, data) })
}

func (w *wire) RequestVote(
	id raft.ServerID, to raft.ServerAddress, a *raft.RequestVoteRequest, r *raft.RequestVoteResponse,
) error {
	return w.send(id, a, r, func() error { return w.Network.RequestVote(id, to, a, r) })
}
