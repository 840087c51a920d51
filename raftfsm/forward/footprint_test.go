package forward

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// createMany creates n sequences, but not their handles.
func (n *fakeNode) createMany(t *testing.T, count int) (ids []engine.SequenceID) {
	d, err := engine.CreateOptions(nil)
	if err != nil {
		t.Fatal(err)
	}

	commit := &engine.Commit{Database: engine.PostgresDatabase}
	for i := range count {
		oid, err := n.backend.AllocateOID(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		ids = append(ids, engine.SequenceID{Database: commit.Database, Sequence: oid})
		commit.Writes = append(commit.Writes, &engine.PutSequence{
			Sequence: engine.Sequence{
				OID:         oid,
				Schema:      engine.PublicNamespace,
				Name:        fmt.Sprint("s", i),
				Owner:       engine.BootstrapSuperuser,
				Persistence: engine.Permanent,
				Params:      d.Params,
			},
			Position: &d.State,
		})
	}

	if _, err := n.backend.Commit(t.Context(), 1, commit); err != nil {
		t.Fatal(err)
	}
	return ids
}

// idleHeap waits until the sequences are idle, and returns the size of the live heap without the Raft log.
func (c *fakeCluster) idleHeap() int {
	time.Sleep(time.Second)
	c.nodes[0].Uses()
	synctest.Wait()

	c.mu.Lock()
	for i := range c.log {
		c.log[i] = nil
	}
	log := 8 * cap(c.log)
	c.mu.Unlock()

	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // The second collection empties the pools.
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc) - log
}

func TestIdleHandlesAreSmall(t *testing.T) {
	const count = 15_500 // Go's maps have just doubled at this size, which is the worst case.

	once := func(t *testing.T, s *Sequence) { value(t, s, 1) }
	for name, x := range map[string]struct {
		node int // Node 0 is the leader.
		use  func(*testing.T, *Sequence)
	}{
		"one call": {0, once},
		"a burst": {0, func(t *testing.T, s *Sequence) {
			for range 70 {
				value(t, s, 1)
			}
		}},
		"setval": {0, func(t *testing.T, s *Sequence) {
			for i := range int64(2) {
				value(t, s, 1)
				if _, err := s.SetVal(t.Context(), 1, sequence.State{LastValue: 100 + 100*i}, 0); err != nil {
					t.Fatal(err)
				}
			}
			value(t, s, 1)
		}},
		"through a follower": {1, once},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 1+x.node, nil)
				c.lead(0)
				n := c.nodes[x.node]
				ids := n.createMany(t, count)
				if x.node > 0 { // Count only the follower's handles.
					for _, id := range ids {
						once(t, c.nodes[0].backend.Sequence(id))
					}
				}

				before := c.idleHeap()
				for _, id := range ids {
					x.use(t, n.backend.Sequence(id))
				}

				size := (c.idleHeap() - before) / count
				t.Logf("%d bytes", size)
				if most := engine.SequenceHandleBytes; size > most {
					t.Errorf("a sequence takes %d bytes, want at most %d", size, most)
				}
			})
		})
	}
}

func TestHandlesOfDroppedSequencesAreFreed(t *testing.T) {
	const count = 2 * sweepMin
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.lead(0)
		n := c.nodes[0]

		for round := range 4 {
			drop := &engine.Commit{Database: engine.PostgresDatabase}
			for i, id := range n.createMany(t, count) {
				version := n.backend.Sequence(id).local.Definition().Version
				drop.Writes = append(drop.Writes, &engine.DropSequence{OID: id.Sequence, Expect: version})

				synctest.Wait()
				if held := len(n.backend.sequences); held > count+count/8+1 {
					t.Fatalf("%d handles for %d sequences in round %d", held, i+1, round)
				}
			}

			if _, err := n.backend.Commit(t.Context(), 1, drop); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// TestBatcherCanBeReplaced takes the batchers away while their requests are in flight.
func TestBatcherCanBeReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.lead(0)
		n := c.nodes[1]
		ids := n.createMany(t, 2*maxBatchers)

		var calls sync.WaitGroup
		calls.Go(func() { c.nodes[0].pause(time.Second) })
		synctest.Wait()

		var sums [2 * maxBatchers]atomic.Int64
		for owner := range uint64(2) {
			for i, id := range ids {
				calls.Go(func() { sums[i].Add(value(t, n.backend.Sequence(id), 1+owner)) })
			}
			synctest.Wait()
		}
		calls.Wait()

		for i := range sums {
			if sum := sums[i].Load(); sum != 1+2 {
				t.Fatalf("the two values of sequence %d add up to %d", i, sum)
			}
		}
	})
}
