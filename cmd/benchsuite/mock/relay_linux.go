package mock

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// serveRelay forwards connections to target until the process is terminated.
func serveRelay(target string, delay time.Duration) error {
	runtime.GOMAXPROCS(1) // More threads would only take CPU time from the servers.
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}

	fmt.Println(readyPrefix + l.Addr().String())

	for {
		near, err := l.Accept()
		if err != nil {
			return err
		}

		far, err := net.Dial("tcp", target)
		if err != nil {
			_ = near.Close() // The node has not started yet.
			continue
		}

		go forward(near, far, delay)
		go forward(far, near, delay)
	}
}

// chunk is the data from one read, with the time at which to deliver it.
type chunk struct {
	data []byte
	due  time.Time
}

// forward copies data with a delay, and closes the destination at the end.
func forward(from, to net.Conn, delay time.Duration) {
	defer to.Close()

	// In an idle process, time.Sleep would round up to whole milliseconds.
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK)
	if err != nil {
		return
	}

	timer := os.NewFile(uintptr(fd), "timer")
	defer timer.Close()

	queue := make(chan chunk, 1024)
	go func() {
		defer close(queue)
		for b := make([]byte, 64<<10); ; {
			n, err := from.Read(b)
			if err != nil {
				return
			}
			queue <- chunk{slices.Clone(b[:n]), time.Now().Add(delay)}
		}
	}()

	var expirations [8]byte
	for c := range queue {
		if left := time.Until(c.due); left > 0 && err == nil {
			err = unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}, nil)
			if err == nil {
				_, err = timer.Read(expirations[:])
			}
		}

		if err == nil {
			_, err = to.Write(c.data)
		}
		if err != nil {
			_ = from.Close() // The reader then closes the queue.
		}
	}
}
