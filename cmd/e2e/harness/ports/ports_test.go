package ports

import (
	"net"
	"sync"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

func TestConcurrentReservationsDiffer(t *testing.T) {
	var seen sync.Map
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range blockSize / 4 { // Together they need a second block.
				port, err := Reserve()
				if _, repeated := seen.LoadOrStore(port, true); err != nil || repeated || port%blockSize == 0 {
					t.Errorf("got port %d (repeated: %t), error %v", port, repeated, err)
				}
			}
		})
	}

	all.Wait()
}

func TestPortWithListenerIsNotFree(t *testing.T) {
	port, err := Reserve()
	must.OK(t, err)
	l, err := net.Listen("tcp", loopback(port))
	must.OK(t, err)
	defer l.Close()

	if isFree(port) {
		t.Errorf("port %d counts as free", port)
	}
}

func TestRangeSkipsPortsInUse(t *testing.T) {
	const n = 100
	port, err := ReserveRange(2)
	must.OK(t, err)
	reserved.next -= 2 // Offer both again.
	l, err := net.Listen("tcp", loopback(port+1))
	must.OK(t, err)
	defer l.Close()

	for range blockSize / n { // One range would reach into the next block.
		first, err := ReserveRange(n)
		must.OK(t, err)
		if (first <= port+1 && port+1 < first+n) || first%blockSize == 0 || first%blockSize+n > blockSize {
			t.Errorf("got %d ports from %d, while %d is in use", n, first, port+1)
		}
	}
}
