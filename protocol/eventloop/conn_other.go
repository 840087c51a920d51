//go:build !linux

package eventloop

import (
	"errors"
	"net"
	"time"
)

// Conn is a stub, because the event loop is only available on Linux.
type Conn struct{ net.Conn }

// ErrWouldBlock is never returned on this platform.
var ErrWouldBlock = errors.ErrUnsupported

// Adopt always returns nil on this platform.
func Adopt(net.Conn) *Conn { return nil }

// Listen returns l unchanged on this platform.
func Listen(l net.Listener) net.Listener { return l }

func (*Conn) SendAndDisown([]byte, func()) bool      { return false }
func (*Conn) Unsent() []byte                         { return nil }
func (*Conn) Disown(func()) bool                     { return false }
func (*Conn) Suspend(func()) bool                    { return false }
func (*Conn) Borrow(func()) bool                     { return false }
func (*Conn) SetPeerTimeout(time.Duration)           {}
func (*Conn) InterruptWrites()                       {}
func (*Conn) HandOff()                               {}
func (*Conn) Resume()                                {}
func (*Conn) Wake()                                  {}
func (*Conn) SetNonblocking(bool)                    {}
func (*Conn) Await() error                           { return nil }
func (*Conn) Release()                               {}
func (*Conn) Send(b []byte) (rest []byte, err error) { return b, nil }
