package archive

import (
	"context"
	"errors"

	"seqd/protocol/oneproc"
	"seqd/raftfsm"
	"seqd/raftfsm/codec"
)

// chain appends records to a store. Snapshots travel in the same records as log entries, so every prefix of the archive
// is consistent, wherever a writer has failed or a store has been reverted.
type chain struct {
	Options
	at     Place // The copy that has the tip.
	tip    header
	stamp  stamp   // The stamp of the next records.
	sent   record  // The record of the last append.
	upload *upload // The snapshot in progress, or nil.
}

// resume makes the chain continue from a tip that was read. The upload continues if that is the chain's own tip or the
// record of its last append, as after a lost request or a lost reply. Any other tip ends the upload.
func (c *chain) resume(from candidate) {
	tip := from.header
	switch {
	case tip == c.tip: // The tip has not changed.
	case tip == c.sent.header && !tip.empty(): // The last append took effect, but its reply was lost.
		c.stored()
	default:
		c.endUpload()
		c.sent = record{}
	}

	c.at = from.Place
	c.tip = tip
}

// append stores r, whose header must derive from the tip, together with the part that the upload has ready. On success,
// r becomes the tip. After an error of the store, r may have been stored anyway, which resume detects. If the snapshot
// could not be encoded, append stores nothing and ends the upload.
func (c *chain) append(ctx context.Context, r record) error {
	if u := c.upload; u != nil && u.ready != nil {
		if u.ready.err != nil {
			defer c.endUpload()
			return u.ready.err
		}

		r.snapshot = u.number
		r.part = u.ready.data
		if h := u.ready.completes; h != nil {
			r.base = u.number
			r.baseSize = u.ready.end
			r.cluster = h.Cluster
			r.index = max(r.index, h.Index)
		}
	}

	r.growth += r.size()
	if r.base != c.tip.base {
		r.growth = 0
	}

	r.stamp = c.stamp
	if r.index >= r.owed {
		r.owed = 0
	}

	row := r.seal(c.tip.Link)
	c.sent = r

	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	if err := c.Store.Append(ctx, c.at, c.tip.Link, row); err != nil {
		return couldNot("write to", err)
	}

	c.stored()
	return nil
}

// stored makes the record of the last append the tip, and ends the upload if that record has completed the snapshot.
func (c *chain) stored() {
	c.tip = c.sent.header
	if u := c.upload; u != nil && c.sent.snapshot != 0 {
		u.ready = nil
		if c.tip.base == u.number {
			c.endUpload()
		}
	}
}

// upload encodes a snapshot in the background, at the pace at which its parts are stored.
type upload struct {
	number uint64
	parts  chan *part
	ready  *part // The next part, once it has been received from parts.
	ended  chan struct{}
}

type part struct {
	data      []byte
	end       uint64        // Size of the snapshot up to the end of this part, in bytes.
	completes *codec.Header // Set in the last part.
	err       error
}

// beginUpload starts a snapshot of a state that is not older than the tip.
func (c *chain) beginUpload(state raftfsm.Captured) {
	u := &upload{number: c.tip.Number + 1, parts: make(chan *part, 1), ended: make(chan struct{})}
	c.upload = u
	c.sent = record{}
	out := &splitter{upload: u, size: c.partBytes()}

	go func() {
		oneproc.Hold()
		defer oneproc.Release()

		h, store, cluster := state()
		err := codec.WriteSnapshot(out, h, store, cluster)
		out.next.completes = &h
		out.next.err = err
		out.send()
	}()
}

func (c *chain) endUpload() {
	if c.upload != nil {
		close(c.upload.ended)
		c.upload = nil
	}
}

// splitter cuts a snapshot into parts.
type splitter struct {
	upload *upload
	size   int
	next   part
}

func (s *splitter) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		if len(s.next.data) == s.size {
			if !s.send() {
				return 0, errors.New("the upload was abandoned")
			}
		}

		n := min(len(rest), s.size-len(s.next.data))
		s.next.data = append(s.next.data, rest[:n]...)
		s.next.end += uint64(n)
		rest = rest[n:]
	}

	return len(b), nil
}

// send passes the next part to the upload. It returns false if the upload has ended.
func (s *splitter) send() bool {
	p := s.next
	s.next.data = nil

	select {
	case s.upload.parts <- &p:
		return true
	case <-s.upload.ended:
		return false
	}
}
