package forward

import (
	"context"
	"errors"
	"testing"

	"seqd/engine"
	"seqd/raftfsm/allocator"
)

// nodeWithFormat is a node whose cluster has the given format.
type nodeWithFormat struct {
	Node
	format uint64
}

func (n nodeWithFormat) Format() uint64  { return n.format }
func (n nodeWithFormat) Applied() uint64 { return 0 }

// An old leader would misread a request. For example, it would take the flag of a range for a part of its size.
func TestNothingIsForwardedBelowBaseFormat(t *testing.T) {
	for format, want := range map[uint64]error{engine.BaseFormat - 1: allocator.ErrNotServing, engine.BaseFormat: nil} {
		sent := false
		leader := &route{client: clientFunc(func(context.Context, byte, []byte) ([]byte, error) {
			sent = true
			return (&reply{}).encode(), nil
		})}

		b := &Backend{node: nodeWithFormat{format: format}}
		_, err := b.ask(t.Context(), leader, kindRange, &request{size: 1, nearClock: true})
		if !errors.Is(err, want) || sent != (want == nil) {
			t.Errorf("format %d: got %v, and the request was sent: %t", format, err, sent)
		}
	}
}
