//go:build !unix

package wire

// PeerGone always returns false, because this platform cannot detect a disconnect without reading. The next Receive
// detects it.
func (c *Conn) PeerGone() bool { return false }

// PeerHasInput always returns false, because this platform cannot detect input without reading it.
func (c *Conn) PeerHasInput() bool { return false }
