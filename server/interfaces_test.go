package server

import (
	"seqd/protocol/eventloop"
	"seqd/protocol/wire"
	"seqd/server/session"
)

// Sessions and connections find each other's optional methods by type assertions, so renaming one would silently turn
// a feature off. These declarations are in a test file because the server does not depend on package session.
var (
	_ session.SocketConn  = (*wire.Conn)(nil)
	_ session.OwnedConn   = (*wire.Conn)(nil)
	_ session.PeerChecker = (*wire.Conn)(nil)
	_ session.Malformed   = (*wire.Malformed)(nil)
	_ session.Resumer     = (*eventloop.Conn)(nil)

	_ Parker  = (*session.Session)(nil)
	_ Drainer = (*session.Session)(nil)
)
