package keyed

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/logtest"
)

const (
	testLimit = 1 << 20
	// The first sequence belongs to a role of its own, and all others belong to the superuser.
	smallSequence, largeSequence, lastSequence engine.OID = 20000, 20001, 20030
)

func newKeyStore(t *testing.T) *engine.Store {
	s := engine.NewStore()
	c := &engine.Commit{
		Database: engine.PostgresDatabase,
		Writes:   []engine.Write{&engine.Put{Object: logtest.KeysExtension()}},
	}
	for oid, owner := smallSequence, engine.PgReadAllStats; oid <= lastSequence; oid, owner = oid+1,
		engine.BootstrapSuperuser {
		c.Writes = append(c.Writes, &engine.PutSequence{
			Position: &sequence.State{LastValue: 1},
			Sequence: engine.Sequence{
				OID:         oid,
				Schema:      engine.PublicNamespace,
				Name:        fmt.Sprint("s", oid),
				Owner:       owner,
				Persistence: engine.Permanent,
				Params: sequence.Params{
					Type:      sequence.BigInt,
					Start:     1,
					Increment: 1,
					Min:       1,
					Max:       1 << 62,
					Cache:     1,
				},
			},
		})
	}

	if err := s.Apply(1, c).Err; err != nil {
		t.Fatal(err)
	}

	return s
}

// fill creates keys in a sequence until the limit rejects one, and returns the size of the sequence.
func fill(s *engine.Store, m *Memory, oid engine.OID) int64 {
	id := engine.SequenceID{Database: engine.PostgresDatabase, Sequence: oid}
	for i := 0; ; i++ {
		c := &engine.Allocate{Calls: []engine.KeyCall{{ID: id, Keys: []string{fmt.Sprintf("%200d", i)}}}}
		if s.Apply(2, m.AdmitAllocate(c)).Keys[0].Err != nil {
			bytes, _ := s.KeyBytes(id)
			return bytes
		}
	}
}

func TestLargeOwnerCannotUseUpTheReserve(t *testing.T) {
	s := newKeyStore(t)
	m := NewMemory(s, testLimit)
	if bytes := fill(s, m, largeSequence); bytes > testLimit || bytes < testLimit-300 {
		t.Errorf("one sequence has %d bytes", bytes)
	}

	for oid := largeSequence + 1; oid <= lastSequence; oid++ {
		fill(s, m, oid)
	}

	if excess := s.KeyUsage().Bytes - testLimit; excess > m.reserve.ForLargeOwner() || excess < m.reserve.Size()/4 {
		t.Errorf("the small sequences of a large owner exceed the limit by %d bytes", excess)
	}
	if bytes := fill(s, m, smallSequence); bytes > m.reserve.Size()/4 || bytes < m.reserve.Share() {
		t.Errorf("a small owner has %d bytes", bytes)
	}
}

func TestBranchesCountTowardTheLimit(t *testing.T) {
	s := newKeyStore(t)
	fill(s, NewMemory(s, testLimit*2/5), largeSequence)
	m := NewMemory(s, testLimit)

	branch := func(oid engine.OID) *engine.CreateDatabase {
		return &engine.CreateDatabase{
			Template: engine.PostgresDatabase,
			Database: engine.DatabaseInfo{OID: oid, Name: fmt.Sprint("d", oid), Owner: engine.BootstrapSuperuser},
		}
	}
	if err := m.AdmitBranch(branch(30000)); err != nil || s.Apply(3, branch(30000)).Err != nil {
		t.Fatal("the first branch has failed: ", err)
	}
	if err := m.AdmitBranch(branch(30000)); err != nil {
		t.Errorf("a retry returned %v", err)
	}
	if err := m.AdmitBranch(branch(30001)); sqlstate.CodeOf(err) != sqlstate.OutOfMemory {
		t.Errorf("the second branch returned %v", err)
	}
}

func TestConcurrentLoadsShareKeyMemory(t *testing.T) {
	m := NewMemory(engine.NewStore(), testLimit)
	load := &engine.Commit{Keys: []engine.ChangeKeys{{Load: make([]engine.KeyValue, 1000)}}}
	first, finished := m.AdmitCommit(load)
	second, alsoFinished := m.AdmitCommit(load)
	finished()
	alsoFinished()

	third, _ := m.AdmitCommit(load)
	if first.KeyRoom != testLimit || second.KeyRoom > testLimit-8000 || third.KeyRoom != testLimit {
		t.Errorf("room for %d, %d and %d bytes", first.KeyRoom, second.KeyRoom, third.KeyRoom)
	}
}

func TestSlowTickIsNotMadeUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at []time.Duration
		began := time.Now()
		stop := make(chan struct{})
		time.AfterFunc(5*time.Minute, func() { close(stop) })

		RunTicks(time.Minute, stop, func() {
			at = append(at, time.Since(began))
			if len(at) == 1 {
				time.Sleep(150 * time.Second)
			}
		})

		if !slices.Equal(at, []time.Duration{60 * time.Second, 270 * time.Second}) {
			t.Errorf("ticks at %v", at)
		}
	})
}

// countingState counts the measurements that visit every sequence.
type countingState struct {
	*engine.Store
	measurements int
}

func (s *countingState) KeyBytesByOwner() map[engine.OID]int64 {
	s.measurements++
	return s.Store.KeyBytesByOwner()
}

func TestAdmissionRarelyVisitsAllSequences(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &countingState{Store: newKeyStore(t)}
		m := NewMemory(s, 16*testLimit)
		fill(s.Store, m, largeSequence)
		if bytes := fill(s.Store, m, smallSequence); bytes < testLimit/2 || s.measurements > 64 {
			t.Errorf("%d measurements for %d bytes", s.measurements, bytes)
		}
	})
}
