package digest

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"time"

	"seqd/engine"
	"seqd/protocol/oneproc"
	"seqd/raftfsm/codec"
)

// State returns a private copy of the replicated state. It may be slow, and is called at most once.
type State = func() (codec.Header, *engine.Store, *codec.Cluster)

// Sum returns the digest of the snapshot that a state would produce. A snapshot's bytes do not depend on the state's
// layout in memory, or on whether it was loaded from an earlier snapshot.
func Sum(ctx context.Context, state State) (string, error) {
	oneproc.Hold()
	defer oneproc.Release()

	header, store, cluster := state()
	hash := sha256.New()
	if err := codec.WriteSnapshot(&pacedWriter{ctx, hash, time.Now()}, header, store, portable(cluster)); err != nil {
		return "", err
	}

	return hex.EncodeToString(hash.Sum(nil)[:16]), nil
}

// portable returns the part of c that every release derives from the log in the same way. Even nodes of one build can
// disagree on the rest, because one has replayed entries that another has loaded from an earlier release's snapshot.
//
// It omits the results of requests, which contain error messages. It also omits the largest reservation and the changes
// to offline sequences, which only determine how far to skip and how long to wait.
func portable(c *codec.Cluster) *codec.Cluster {
	p := &codec.Cluster{Lease: c.Lease, Members: c.Members, Format: c.Format, Chunks: c.Chunks, Archive: c.Archive}
	for _, g := range c.Gateways {
		executed := make([]codec.Outcome, len(g.Results))
		for i := range executed {
			executed[i].Counter = g.Results[i].Counter
		}
		g.Results = executed
		p.Gateways = append(p.Gateways, g)
	}

	return p
}

// All nodes compute their digests at the same time, so a quorum cannot hide a slow one. Each therefore alternates
// between short periods of work and longer pauses.
const (
	workPeriod  = 250 * time.Microsecond
	pausePeriod = 4 * time.Millisecond
)

// pacedWriter limits the CPU usage of its caller, and fails once ctx is done.
type pacedWriter struct {
	ctx     context.Context
	out     io.Writer
	resumed time.Time
}

func (w *pacedWriter) Write(b []byte) (int, error) {
	if time.Since(w.resumed) > workPeriod {
		time.Sleep(pausePeriod)
		w.resumed = time.Now()
	}
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}

	return w.out.Write(b)
}
