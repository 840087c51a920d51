// Package ports reserves loopback ports for tests. A port that the kernel has chosen is safe only while its listener is
// open, so a test uses this package if the port must stay free for a while, or if nothing may listen on it.
package ports

import (
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
)

// The ports are below the kernel's ephemeral range, which starts at 32768, because any outgoing connection could take
// an ephemeral port. They are also below those from which seqd bench chooses for its servers.
const (
	firstPort = 10000
	lastPort  = 28000
	blockSize = 500
	// maxBlocks limits the share of one process. It returns a port a second time only when it has used them all.
	maxBlocks = 8
)

// reserved holds the ports of this process, because the tests of several packages run at the same time. The process
// claims a block of ports by listening on its first port until it exits.
var reserved struct {
	sync.Mutex
	claims []net.Listener
	ports  []int
	next   int // Index in ports.
}

// Reserve returns an unused port that no other test will use.
func Reserve() (int, error) { return ReserveRange(1) }

// ReserveRange is like Reserve for n consecutive ports, and returns the first.
func ReserveRange(n int) (int, error) {
	reserved.Lock()
	defer reserved.Unlock()

	first := 0
	found := 0
	for range 2 * blockSize {
		if reserved.next == len(reserved.ports) && !claimBlock() {
			reserved.next = 0
		}
		if len(reserved.ports) == 0 {
			break
		}

		port := reserved.ports[reserved.next]
		reserved.next++
		if !isFree(port) {
			continue
		}
		if port != first+found {
			first = port
			found = 0
		}

		found++
		if found == n {
			return first, nil
		}
	}

	return 0, fmt.Errorf("no free port between %d and %d", firstPort, lastPort)
}

// Addr returns a loopback address with a port from Reserve.
func Addr() (string, error) {
	port, err := Reserve()
	return loopback(port), err
}

// AddrForTest returns the result of Addr, or fails the test.
func AddrForTest(tb testing.TB) string {
	tb.Helper()
	addr, err := Addr()
	if err != nil {
		tb.Fatal(err)
	}
	return addr
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

// claimBlock adds a block to reserved, and reports whether one was available.
func claimBlock() bool {
	const blocks = (lastPort - firstPort) / blockSize
	for i := 0; i < blocks && len(reserved.claims) < maxBlocks; i++ {
		first := firstPort + (os.Getpid()+i)%blocks*blockSize
		if l, err := net.Listen("tcp", loopback(first)); err == nil {
			reserved.claims = append(reserved.claims, l)
			for port := first + 1; port < first+blockSize; port++ {
				reserved.ports = append(reserved.ports, port)
			}
			return true
		}
	}

	return false
}

// isFree reports whether a server could listen on the port. It holds syscall.ForkLock, because a child that another
// test starts at that moment would otherwise inherit the socket, and keep the port in use until it calls exec.
func isFree(port int) bool {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return false
	}
	defer syscall.Close(fd)

	return syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) == nil &&
		syscall.Bind(fd, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}}) == nil
}
