//go:build !linux

package mock

import (
	"errors"
	"time"
)

var errNotLinux = errors.New("the mock disk and the mock network need Linux")

// Disk is a stub on this platform.
type Disk struct{ Dir string }

// CanMount always returns an error on this platform.
func CanMount() error { return errNotLinux }

// StartDisk always fails on this platform.
func StartDisk(time.Duration) (*Disk, error) { return nil, errNotLinux }

// Close does nothing on this platform.
func (*Disk) Close() error { return nil }

func serveDisk(string, time.Duration) error  { return errNotLinux }
func serveRelay(string, time.Duration) error { return errNotLinux }
