package forward

import (
	"context"
	"encoding/binary"
	"math"
	"time"

	"seqd/engine"
	"seqd/protocol/highwater"
	"seqd/raftfsm/archive"
)

// kindArchived waits until a log index is archived, and returns an archived index. It is sent only in an attached
// cluster, whose nodes all support it.
const kindArchived byte = 31

// ArchiveNode is the part of a Node that concerns the archive.
type ArchiveNode interface {
	// Archived returns an index up to which the log is archived, or math.MaxUint64 unless the cluster is attached.
	Archived() uint64
	// LastChanges returns the log indexes of the last DDL and of the last change of any kind.
	LastChanges() (catalog, all uint64)
	// Redefinitions returns the DDL that may not be archived.
	Redefinitions() engine.Redefinitions
	// AwaitArchived waits until the index is archived. It works only on the serving leader.
	AwaitArchived(ctx context.Context, index uint64) error
}

func attached(n Node) bool { return n.Archived() != math.MaxUint64 }

// Archived is like Node.Archived, but includes what the leader's replies have shown.
func (b *Backend) Archived() uint64 { return max(b.node.Archived(), b.archived.Load()) }

// LastChanges returns the log indexes of the last DDL and of the last change of any kind that this node has applied.
func (b *Backend) LastChanges() (catalog, all uint64) { return b.node.LastChanges() }

// Redefinitions returns the DDL that this node has applied, and that may not be archived.
func (b *Backend) Redefinitions() engine.Redefinitions { return b.node.Redefinitions() }

// AwaitArchived waits until the log is archived up to index. It fails with 58030 (io_error) if the archive is
// unavailable.
func (b *Backend) AwaitArchived(ctx context.Context, index uint64) error {
	if index <= b.Archived() {
		return nil
	}

	var archived uint64
	err := b.run(ctx, &operation{
		kind:    kindArchived,
		request: func() *request { return &request{size: index} },
		waits:   true,
		local:   func(ctx context.Context) error { return b.node.AwaitArchived(ctx, index) },
		answer:  func(p *reply) { archived = p.body.uint() },
	})
	if err == nil {
		b.noteArchived(archived)
	}

	return err
}

func (b *Backend) noteArchived(index uint64) { highwater.Raise(&b.archived, index) }

// archived handles a kindArchived request.
func (s *Server) archived(ctx context.Context, q *request) ([]byte, error) {
	err := s.node.AwaitArchived(ctx, q.size)
	// A detached cluster can attach again, so the answer must not cover future entries.
	applied := s.node.Applied()
	return binary.AppendUvarint(nil, max(q.size, min(applied, s.node.Archived()))), err
}

// archiveWait returns the time by which the archive extends the timeout of a call. The leader must give up first,
// because only it knows whether a change was proposed.
func (b *Backend) archiveWait() time.Duration {
	if !attached(b.node) {
		return 0
	}
	return archive.Timeout
}

// topUpTimeout limits how long a sequence that waits for the archive delays the other refills of its batch. Its values
// stay reserved for the next request.
const topUpTimeout = 250 * time.Millisecond
