package forward

import (
	"context"
	"encoding/binary"
	"math"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Kinds of request that Sessions sends. The process ID of a target is sent as the request's owner.
const (
	kindFindSession byte = 50 // Read a session's SessionInfo, and the clock of its node.
	kindSignal      byte = 51 // Cancel a session's statement, or terminate the session.
	kindActivity    byte = 52 // List the receiver's sessions; see LocalSessions.Activity.
	kindLockTable   byte = 53 // List the leader's locks.
)

// needsLeader reports whether only the leader can handle a kind of request.
func needsLeader(kind byte) bool {
	return kind != kindFindSession && kind != kindSignal && kind != kindActivity
}

// signalRequest is the payload of kindFindSession and kindSignal.
type signalRequest struct {
	needsKey bool // The session is found only if it has the key.
	key      string

	start     int64 // See SessionInfo.
	terminate bool
	serial    uint64        // Identifies the signal among those of the sending process.
	deadline  time.Duration // On the receiver's Node.Now.
}

type signalID struct{ gateway, serial uint64 }

// sessions returns nil while the node is starting. It has no sessions then.
func (s *Server) sessions() *Sessions {
	if s.own == nil {
		return nil
	}
	return s.own.sessions.Load()
}

func (s *Server) findSession(_ context.Context, q *request) ([]byte, error) {
	var info SessionInfo
	found := false
	if x := s.sessions(); x != nil {
		info, found = x.findLocal(q.owner, &q.signal)
	}
	return binary.AppendVarint(appendSessionInfo(appendBool(nil, found), info), int64(s.node.Now())), nil
}

var errSignalExpired = sqlstate.New(sqlstate.CannotConnectNow, "the signal arrived too late")

func (s *Server) signal(_ context.Context, q *request) ([]byte, error) {
	x := s.sessions()
	if x == nil {
		return appendBool(nil, false), nil
	}

	id := signalID{q.gateway, q.signal.serial}

	x.mu.Lock()
	_, repeated := x.delivered[id]
	x.delivered[id] = struct{}{}
	x.mu.Unlock()

	if repeated {
		return appendBool(nil, true), nil
	}

	forget := func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		delete(x.delivered, id)
	}
	if s.node.Now() >= q.signal.deadline {
		forget()
		return nil, errSignalExpired
	}
	if !x.local.Signal(q.owner, q.signal.start, q.signal.terminate) {
		forget()
		return appendBool(nil, false), nil
	}

	time.AfterFunc(signalTimeout, forget) // By then, the deadline stops a copy.
	return appendBool(nil, true), nil
}

func (s *Server) activity(context.Context, *request) ([]byte, error) {
	if x := s.sessions(); x != nil {
		return x.local.Activity()
	}
	return nil, nil
}

// lockTable encodes the result of Sessions.LeaderLocks.
func (s *Server) lockTable(_ context.Context, q *request) ([]byte, error) {
	// XOR swaps the high bits of the sender's owners with the zeros of the leader's.
	sender := s.gateways.owner(q.gateway, 0)
	list := s.node.Locks()
	b := binary.AppendUvarint(nil, uint64(len(list)))
	for _, l := range list {
		b = binary.AppendUvarint(b, l.Owner^sender)
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(l.Sequence.Database)), uint64(l.Sequence.Sequence))
		b = binary.AppendVarint(appendBool(appendBytes(appendTag(b, l.Tag), l.Mode), l.Granted), l.Waited)
		b = binary.AppendUvarint(b, uint64(len(l.Blockers)))
		for _, blocker := range l.Blockers {
			b = binary.AppendUvarint(b, blocker^sender)
		}
	}

	return b, nil
}

func (r *reader) lockStates() (list []engine.LockState) {
	for range r.count(math.MaxInt32) {
		l := engine.LockState{
			Owner:    r.uint(),
			Sequence: engine.SequenceID{Database: engine.OID(r.uint32()), Sequence: engine.OID(r.uint32())},
			Tag:      r.tag(),
			Mode:     r.string(),
			Granted:  r.bool(),
			Waited:   r.int(),
		}
		for range r.count(math.MaxInt32) {
			l.Blockers = append(l.Blockers, r.uint())
		}

		if r.failed {
			return nil
		}

		list = append(list, l)
	}

	return list
}

func appendSignalRequest(b []byte, q *signalRequest) []byte {
	b = appendBytes(appendBool(b, q.needsKey), q.key)
	b = appendBool(binary.AppendVarint(b, q.start), q.terminate)
	return binary.AppendVarint(binary.AppendUvarint(b, q.serial), int64(q.deadline))
}

func (r *reader) signalRequest() signalRequest {
	return signalRequest{
		needsKey:  r.bool(),
		key:       r.string(),
		start:     r.int(),
		terminate: r.bool(),
		serial:    r.uint(),
		deadline:  time.Duration(r.int()),
	}
}

func appendSessionInfo(b []byte, info SessionInfo) []byte {
	return appendBool(binary.AppendUvarint(binary.AppendVarint(b, info.Start), uint64(info.Role)), info.Superuser)
}

func (r *reader) sessionInfo() SessionInfo {
	return SessionInfo{Start: r.int(), Role: engine.OID(r.uint32()), Superuser: r.bool()}
}
