//go:build !linux

package nullserver

import (
	"errors"
	"net"
)

func serveEpoll(*net.TCPListener) error { return errors.ErrUnsupported }
