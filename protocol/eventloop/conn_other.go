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
var ErrNothing = errors.ErrUnsupported

// Adopt always returns nil on this platform.
func Adopt(net.Conn) *Conn { return nil }

// Listen returns l unchanged on this platform.
func Listen(l net.Listener) net.Listener { return l }

func (*Conn) SendBack([]byte, func()) bool           { return false }
func (*Conn) Unsent() []byte                         { return nil }
func (*Conn) Back(func()) bool                       { return false }
func (*Conn) Borrow(func()) bool                     { return false }
func (*Conn) SetPatience(time.Duration)              {}
func (*Conn) Hurry()                                 {}
func (*Conn) PassOn()                                {}
func (*Conn) Wake()                                  {}
func (*Conn) Impatient(bool)                         {}
func (*Conn) Await() error                           { return nil }
func (*Conn) Release()                               {}
func (*Conn) Send(b []byte) (rest []byte, err error) { return b, nil }
