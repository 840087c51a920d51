package node

import (
	"fmt"
	"strings"
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
)

// A transaction with more changes than fit in one log entry is applied atomically and survives a restart.
func TestLargeTransactionsGoInChunks(t *testing.T) {
	dir := t.TempDir()
	n := open(t, Config{DataDir: dir, maxChunkWrites: 10})
	before := n.raft.LastIndex()

	c := &engine.Commit{Database: engine.PostgresDatabase}
	p := sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: 1 << 62, Cache: 1}
	for i := range 95 {
		c.Writes = append(c.Writes, &engine.PutSequence{
			Position: &sequence.State{LastValue: 1},
			Sequence: engine.Sequence{
				OID:         20000 + engine.OID(i),
				Schema:      engine.PublicNamespace,
				Name:        fmt.Sprint("s", i),
				Owner:       engine.BootstrapSuperuser,
				Persistence: engine.Permanent,
				Params:      p,
			},
		})
	}

	if r, err := n.Propose(t.Context(), c); err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	if entries := n.raft.LastIndex() - before; entries < 10 {
		t.Errorf("the transaction took %d log entries, want at least 10", entries)
	}

	count := func(n *Node) int {
		d, _ := n.Catalog().DatabaseByOID(engine.PostgresDatabase)
		return d.SequenceCount()
	}
	if got := count(n); got != 95 {
		t.Errorf("%d sequences", got)
	}

	// A rejected transaction changes nothing.
	if r, err := n.Propose(t.Context(), c); err != nil || r.Err == nil {
		t.Errorf("%v, %v", err, r)
	}
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := count(open(t, Config{DataDir: dir})); got != 95 {
		t.Errorf("%d sequences after a restart", got)
	}
}

// TestLongDefinitionsGoInChunks checks that a transaction with few but large objects is also split.
func TestLongDefinitionsGoInChunks(t *testing.T) {
	const comments = 5
	n := open(t, Config{Ephemeral: true})
	c := &engine.Commit{Database: engine.PostgresDatabase}
	text := strings.Repeat("x", chunkObjectBytes*2/3)
	for i := range comments {
		id := create(t, n, fmt.Sprint("s", i), nil)
		c.Writes = append(c.Writes, &engine.Put{Object: &engine.Comment{
			Class: engine.ClassRelation,
			OID:   id.Sequence,
			Text:  text,
		}})
	}

	before := n.raft.LastIndex()
	if r, err := n.Propose(t.Context(), c); err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	if entries := n.raft.LastIndex() - before; entries < comments {
		t.Errorf("the transaction took %d entries, want one for each comment", entries)
	}

	d, _ := n.Catalog().DatabaseByOID(engine.PostgresDatabase)
	for s := range d.Sequences {
		if got, _ := d.Comment(engine.ClassRelation, s.OID, 0); got != text {
			t.Errorf("the comment on %s has %d bytes", s.Name, len(got))
		}
	}
}
