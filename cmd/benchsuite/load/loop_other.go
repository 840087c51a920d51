//go:build !linux

package load

import (
	"errors"
	"time"
)

var errNotLinux = errors.New("the load generator uses epoll, which only Linux has")

// loop is a stub, so every run fails on this platform.
type loop struct{ repeatUntil time.Time }

func newLoop([]*Pool, []*Tally) (*loop, error) { return nil, errNotLinux }
func (*loop) close()                           {}
func (*loop) serveUntil(time.Time) error       { return errNotLinux }
func (*loop) drain(*Pool) error                { return errNotLinux }
func (*conn) flush() error                     { return errNotLinux }
