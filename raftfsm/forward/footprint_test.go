package forward

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// maxIdleHandle is the most heap, in bytes, that the handles of a used, idle sequence may take.
const maxIdleHandle = 550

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
				if size > maxIdleHandle || size < maxIdleHandle/2 {
					t.Errorf("a sequence takes %d bytes, want at most %d, and at least half that", size, maxIdleHandle)
				}
			})
		})
	}
}
