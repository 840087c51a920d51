package peer

import (
	"time"

	"golang.org/x/sys/unix"
)

// inFlight returns the number of bytes that the peer has not acknowledged yet, and the most that flow control
// allows. The last result is false if the socket cannot be inspected.
func (f flow) inFlight() (waiting, most int, ok bool) {
	if f.raw == nil {
		return 0, 0, false
	}

	err := f.raw.Control(func(fd uintptr) {
		var info *unix.TCPInfo
		var err error
		waiting, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
		if err != nil {
			return
		}

		info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil {
			return
		}

		most = f.window(info.Delivery_rate, time.Duration(info.Min_rtt)*time.Microsecond)
		ok = true
	})

	return waiting, most, ok && err == nil
}
