//go:build !linux

package netlab

import (
	"context"
	"errors"
	"net"
)

// DialLocal fails, because only Linux has network namespaces.
func (l *Lab) DialLocal(context.Context, int, int) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}

// ListenBeside fails, because only Linux has network namespaces.
func ListenBeside(int, string) (net.Listener, error) { return nil, errors.ErrUnsupported }
