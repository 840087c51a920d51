package raftfsm

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm/codec"
)

// blocked is an Observer that blocks the background queue until resume is closed.
type blocked struct {
	recorder
	resume chan struct{}
}

func (b *blocked) Applied(uint64, uint64, engine.Command, engine.Result) { <-b.resume }

// TestQueueIsBounded verifies that Apply stops accepting commands while the background queue is full.
func TestQueueIsBounded(t *testing.T) {
	const size = 4 << 20
	writes := []engine.Write{&engine.Put{Object: &engine.Comment{
		Class: engine.ClassSchema,
		OID:   engine.PublicNamespace,
		Text:  strings.Repeat("x", size),
	}}}
	chunked := func(n uint64) []codec.Entry {
		id := codec.ChunkID(1, n)
		return []codec.Entry{
			{Chunk: &codec.Chunk{ID: id, Writes: writes}},
			{Join: id, Command: &engine.Commit{Database: engine.PostgresDatabase}},
		}
	}

	var commits []codec.Entry
	for range maxQueuedBytes/size + 2 {
		commits = append(commits, codec.Entry{Command: &engine.Commit{
			Database: engine.PostgresDatabase,
			Writes:   writes,
		}})
	}

	for name, x := range map[string]struct {
		later    []codec.Entry
		accepted uint64
	}{"chunked transactions": {chunked(2), 0}, "other commits": {commits, maxQueuedBytes / size}} {
		synctest.Test(t, func(t *testing.T) {
			f := New("c")
			b := &blocked{resume: make(chan struct{})}
			log := append(chunked(1), x.later...)
			f.Observe(b)

			go func() {
				for i, e := range log {
					e.Term = 1
					data, err := codec.EncodeEntry(e)
					if err != nil {
						t.Error(err)
						return
					}
					f.Apply(&raft.Log{Index: uint64(i + 1), Term: 1, Data: data})
				}
			}()

			synctest.Wait()
			if got := f.LastIndex() - 2; got != x.accepted {
				t.Errorf("%s: %d entries were accepted, want %d", name, got, x.accepted)
			}

			close(b.resume)
			synctest.Wait()
			if f.Applied() != uint64(len(log)) || f.tasks.bytes != 0 {
				t.Errorf("%s: %d entries were applied, and %d bytes are still queued", name, f.Applied(), f.tasks.bytes)
			}
		})
	}
}
