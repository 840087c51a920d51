package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"
)

// The preface is the first data that the dialing side sends, after the TLS handshake. Field sizes are in bytes:
//
//	magic[8] protocol[1] stream[1] version[2] len[1] cluster id, len[1] node id
//
// The response starts with protocol[1] status[1]. On success, the accepting side's version and IDs follow in the
// same format. On refusal, len[2] and the reason follow.
const (
	magic       = "seqdpeer"
	protocol    = 1
	idMax       = 255
	refusalMax  = 1024
	statusOK    = 0
	statusNo    = 1
	prefaceHead = len(magic) + 2

	// prefaceVersion is the version number that is sent in every handshake. This release ignores the peer's number,
	// because the compatibility of Raft log formats is checked separately.
	//
	// The number matters only to release 0.1.0 (version 2) and the build da950c7 (version 3). They refuse a peer whose
	// version differs from theirs by more than one, and a node must reach them to find that they are too old.
	prefaceVersion = 3
)

// Refused is the error for a connection that either the peer or this node has refused.
type Refused struct {
	Reason string
	early  bool // One side was not ready yet, which is normal while a node joins.
	// answered is the ID of the member that has answered at another member's address, if that is the reason.
	answered string
}

func (r *Refused) Error() string { return "refused: " + r.Reason }

// cutRefusal returns the rest of the reason if err is a refusal whose reason begins with prefix.
func cutRefusal(err error, prefix string) (rest string, ok bool) {
	refused, ok := errors.AsType[*Refused](err)
	if !ok {
		return "", false
	}
	return strings.CutPrefix(refused.Reason, prefix)
}

func refusef(format string, args ...any) *Refused {
	return &Refused{Reason: fmt.Sprintf(format, args...)}
}

func tooEarly(format string, args ...any) *Refused {
	return &Refused{Reason: fmt.Sprintf(format, args...), early: true}
}

// errNotSeqd means that the peer does not speak the cluster protocol. No response is sent to it.
var errNotSeqd = errors.New("not a seqd node")

func appendIdentity(b []byte, id Identity) ([]byte, error) {
	if len(id.ClusterID) > idMax || len(id.NodeID) > idMax {
		return nil, fmt.Errorf("the cluster ID or node ID in %+v is too long for the handshake", id)
	}
	b = binary.BigEndian.AppendUint16(b, prefaceVersion)
	b = append(append(b, byte(len(id.ClusterID))), id.ClusterID...)
	return append(append(b, byte(len(id.NodeID))), id.NodeID...), nil
}

// fill reads exactly len(b) bytes from the middle of a message, so it converts io.EOF to io.ErrUnexpectedEOF.
func fill(r io.Reader, b []byte) error {
	_, err := io.ReadFull(r, b)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return err
}

func readIdentity(r io.Reader) (id Identity, err error) {
	var b [idMax]byte
	if err := fill(r, b[:2]); err != nil { // Skip the version.
		return id, err
	}

	for _, s := range []*string{&id.ClusterID, &id.NodeID} {
		if err := fill(r, b[:1]); err != nil {
			return id, err
		}
		part := b[:b[0]]
		if err := fill(r, part); err != nil {
			return id, err
		}
		*s = string(part)
	}

	return id, nil
}

func appendPreface(b []byte, s StreamType, id Identity) ([]byte, error) {
	return appendIdentity(append(append(b, magic...), protocol, byte(s)), id)
}

// readPreface reads the handshake message that starts a connection. It never reads ahead, because the following
// bytes belong to Raft or to the RPC protocol.
func readPreface(r io.Reader) (s StreamType, id Identity, err error) {
	var b [prefaceHead]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return 0, id, err
	}
	if string(b[:]) == referralRequest {
		return 0, id, errWantsReferral
	}
	if string(b[:len(magic)]) != magic {
		return 0, id, errNotSeqd
	}
	if got := b[len(magic)]; got != protocol {
		return 0, id, refusef("this node speaks version %d of the cluster protocol, not %d", protocol, got)
	}

	s = StreamType(b[len(magic)+1])
	if s < StreamRaft || s > StreamAdmin {
		return 0, id, refusef("unknown stream type %d in the handshake", byte(s))
	}

	id, err = readIdentity(r)
	return s, id, err
}

func appendOK(b []byte, id Identity) ([]byte, error) {
	return appendIdentity(append(b, protocol, statusOK), id)
}

func appendRefusal(b []byte, reason string) []byte {
	reason = reason[:min(len(reason), refusalMax)]
	b = binary.BigEndian.AppendUint16(append(b, protocol, statusNo), uint16(len(reason)))
	return append(b, reason...)
}

// readAnswer reads the response to the handshake message. It returns the accepting side's identity, or a *Refused
// error.
func readAnswer(r io.Reader) (id Identity, err error) {
	var b [2]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return id, err
	}

	// The protocol and status bytes, and the format of a refusal, must never change. Nodes with incompatible
	// protocols can then still report why they refuse each other.
	switch {
	case b[1] == statusNo:
		if err := fill(r, b[:]); err != nil {
			return id, err
		}
		text := make([]byte, min(int(binary.BigEndian.Uint16(b[:])), refusalMax))
		if err := fill(r, text); err != nil {
			return id, err
		}
		return id, &Refused{Reason: WithNames(string(text))}
	case b[0] != protocol || b[1] != statusOK:
		return id, errNotSeqd
	}

	return readIdentity(r)
}

// admit returns an error if the two identities may not communicate on stream s. Both sides of a connection call it.
func admit(s StreamType, own, other Identity) error {
	if own.ClusterID != other.ClusterID && (s != StreamAdmin || (own.ClusterID != "" && other.ClusterID != "")) {
		if other.ClusterID == "" || own.ClusterID == "" {
			return tooEarly("%s connections are allowed only between cluster members, but one of the two nodes has not joined yet or is still opening its data directory", s)
		}
		return refusef("node %q belongs to cluster %q, but node %q belongs to cluster %q",
			NameOf(other.NodeID), other.ClusterID, NameOf(own.NodeID), own.ClusterID)
	}

	if s != StreamAdmin {
		switch {
		case own.ClusterID == "":
			return refusef("%s connections are allowed only between cluster members", s)
		case other.NodeID == "" || own.NodeID == "":
			return refusef("%s connections require a node ID", s)
		}
	}

	if s == StreamRaft && own.NodeID == other.NodeID {
		return refusef("both ends of the connection have the node ID %q; check whether a data directory was copied, or another member's address leads to this node",
			NameOf(own.NodeID))
	}

	return nil
}

// sendPreface sends this node's handshake message, validates the response, and returns the peer's identity.
func (t *Transport) sendPreface(conn net.Conn, addr string, s StreamType) (other Identity, err error) {
	own := t.config.Identity()
	b, err := appendPreface(nil, s, own)
	if err != nil {
		return other, err
	}

	other, err = exchange(conn, addr, b)
	if err != nil {
		return other, err
	}

	return other, admit(s, own, other)
}

// exchange sends the first message of a connection, and reads the response.
func exchange(conn net.Conn, addr string, message []byte) (other Identity, err error) {
	if _, err := conn.Write(message); err != nil {
		return other, err
	}

	other, err = readAnswer(conn)
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return other, fmt.Errorf("handshake with %s failed: %w (%w). If the cluster uses TLS, pass --config or --cluster-cert. "+
			"Otherwise check that this is the cluster port (default: 5533), not the client port", addr, ErrNoNode, err)
	}

	return other, err
}

// Identify returns the identity that the node at addr presents in a new handshake.
func (t *Transport) Identify(addr string) (Identity, error) {
	conn, other, err := t.handshake(addr, StreamAdmin, handshakeTimeout)
	if conn != nil {
		_ = conn.Close()
	}
	return other, err
}

// receive reads the handshake message of an incoming connection and responds to it.
func (t *Transport) receive(conn net.Conn) (s StreamType, from Identity, h handlers, err error) {
	own := t.config.Identity()
	s, from, err = readPreface(conn)
	if errors.Is(err, errWantsReferral) && !t.skipsUserCheck() {
		err = t.referral()
	}
	if err == nil {
		var answered bool
		h, err = t.admitted(s, own, from)
		if answered, err = t.reportForeign(conn, s, own, from, err); answered {
			return s, from, handlers{}, err // Raft connections from another cluster are never admitted.
		}
	}

	var no *Refused
	switch {
	case errors.As(err, &no):
		_, _ = conn.Write(appendRefusal(nil, no.Reason)) // Best effort.
		return s, from, handlers{}, err
	case err != nil:
		return s, from, handlers{}, err
	}

	b, err := appendOK(nil, own)
	if err != nil {
		return s, from, handlers{}, err
	}

	_, err = conn.Write(b)
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}

	return s, from, h, err
}

// admitted returns the handlers for a connection, or an error if it must be refused.
func (t *Transport) admitted(s StreamType, own, from Identity) (handlers, error) {
	if err := admit(s, own, from); err != nil {
		return handlers{}, err
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	h := t.handlers[s]
	if (s == StreamRaft && t.raft == nil) || (s != StreamRaft && h.full == nil) {
		return handlers{}, tooEarly("node %s does not accept %s connections yet", Name(own.NodeID, t.addr), s)
	}

	return h, nil
}
