package seqdserver

import (
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
)

// Servers use ports below the kernel's ephemeral range, which starts at 32768. Before a server has started, and while
// it is down, any outgoing connection could take an ephemeral port.
const (
	firstPort = 10000
	lastPort  = 32000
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

// ReservePort returns an unused port that no other test will use.
func ReservePort() (int, error) {
	reserved.Lock()
	defer reserved.Unlock()
	for range blockSize {
		if reserved.next == len(reserved.ports) && !claimBlock() {
			reserved.next = 0
		}
		if len(reserved.ports) == 0 {
			break
		}
		port := reserved.ports[reserved.next]
		if reserved.next++; isFree(port) {
			return port, nil
		}
	}
	return 0, fmt.Errorf("no free port between %d and %d", firstPort, lastPort)
}

// FreePort returns a loopback address with a port from ReservePort.
func FreePort() (string, error) {
	port, err := ReservePort()
	return loopback(port), err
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
