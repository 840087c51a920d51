package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"time"

	"seqd/cmd/e2e/harness/faults"
	"seqd/cmd/e2e/harness/seqdserver"
)

// clockJump is the amount by which a fault shifts the wall clock of a node.
const clockJump = 5 * time.Hour

// hasClocks reports whether the server supports clock offsets.
func (b *testbed) hasClocks() bool {
	_, err := os.Stat(filepath.Join(b.dir, "clocks-supported"))
	return err == nil
}

// setClock writes the file from which a build with the tag "chaos" reads the offset of its wall clock. The machine's
// clock never changes.
func setClock(t faults.Target, offset time.Duration) faults.Action {
	return faults.On(t, func(c *seqdserver.Cluster, node int) error {
		path := c.DataDir(node) + ".clock"
		return errors.Join(os.WriteFile(path+".new", []byte(offset.String()), 0o600), os.Rename(path+".new", path))
	})
}

// clockFault shifts the clock of one node, and then injects any other faults.
func clockFault(name string, t faults.Target, offset time.Duration, others ...faults.Fault) fault {
	does := faults.Fault{Inject: setClock(t, offset), Heal: setClock(t, 0)}
	for _, other := range others {
		does = faults.Both(does, other)
	}

	// A leader whose clock is ahead follows the other voters, whose answers can be 2 s old. A leader whose clock is
	// behind stops following the time.
	lag := max(2*time.Second, -offset)
	return fault{name: name, hitsLeader: true, clockLag: lag, does: does}
}

// lossyConn is a client's connection. While the testbed loses answers, it sometimes discards the data that the
// server has sent, and closes.
type lossyConn struct {
	net.Conn
	bed *testbed
}

func (b *testbed) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return lossyConn{conn, b}, nil
}

func (c lossyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.bed.losing.Load() && rand.IntN(5) == 0 {
		c.bed.lost.Add(1)
		return 0, errors.Join(errors.New("the test discarded the answer"), c.Close())
	}
	return n, err
}

// loseAnswers makes the clients' connections lose answers. Injecting it waits until the first answer has been lost.
func (b *testbed) loseAnswers() faults.Fault {
	inject := func(*seqdserver.Cluster, faults.Roles) error {
		b.lost.Store(0)
		b.losing.Store(true)
		return retry(func() error {
			if b.lost.Load() == 0 {
				return errors.New("no answer was lost")
			}
			return nil
		})
	}

	heal := func(*seqdserver.Cluster, faults.Roles) error {
		b.losing.Store(false)
		return nil
	}

	return faults.Fault{Inject: inject, Heal: heal}
}
