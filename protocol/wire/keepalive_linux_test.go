package wire

import (
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestKeepAlive(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}

	c := New(accepted, Config{})
	defer c.Close()

	check := func(want [4]int) {
		t.Helper()

		raw, err := c.net.(syscall.Conn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}

		var got [4]int
		_ = raw.Control(func(fd uintptr) {
			for i, option := range []int{
				unix.TCP_KEEPIDLE, unix.TCP_KEEPINTVL, unix.TCP_KEEPCNT, unix.TCP_USER_TIMEOUT,
			} {
				got[i], _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, option)
			}
		})

		if got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}

	check([4]int{60, 10, 6, 120_000})
	c.SetKeepAlive(net.KeepAliveConfig{Idle: 30 * time.Second}, 5*time.Second)
	check([4]int{30, 10, 6, 5000})
	c.SetKeepAlive(net.KeepAliveConfig{Interval: time.Second, Count: 3}, 0)
	check([4]int{60, 1, 3, 120_000})
}
