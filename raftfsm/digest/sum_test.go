package digest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/logtest"
)

func TestSum(t *testing.T) {
	g := logtest.New(1)
	g.Objects = true
	for range 500 {
		g.Next()
	}

	sum := func(change func(*engine.Store, *codec.Cluster)) string {
		store := g.Store().Snapshot()
		cluster := &codec.Cluster{
			Format: engine.NewestFormat,
			Gateways: []codec.Gateway{{
				ID: 1,
				Results: []codec.Outcome{
					{Counter: 1, Result: engine.Result{Err: sqlstate.New(sqlstate.InternalError, "old text")}}},
			}},
		}
		change(store, cluster)

		s, err := Sum(t.Context(), func() (codec.Header, *engine.Store, *codec.Cluster) {
			return codec.Header{}, store, cluster
		})
		if err != nil {
			t.Fatal(err)
		}

		return s
	}

	original := sum(func(*engine.Store, *codec.Cluster) {})
	for name, c := range map[string]struct {
		differs bool
		change  func(*engine.Store, *codec.Cluster)
	}{
		"positions": {true,
			func(s *engine.Store, _ *codec.Cluster) { s.Apply(1000, &engine.SkipAll{Steps: 1}) }},
		"executed requests": {true, func(_ *engine.Store, c *codec.Cluster) { c.Gateways[0].Results[0].Counter++ }},
		"error message": {false,
			func(_ *engine.Store, c *codec.Cluster) { c.Gateways[0].Results[0].Result.Err.Message = "new text" }},
		"largest reservation": {false, func(_ *engine.Store, c *codec.Cluster) { c.Largest++ }},
		"offline changes":     {false, func(_ *engine.Store, c *codec.Cluster) { c.Offline.Latest++ }},
		"loaded from a snapshot": {false, func(s *engine.Store, c *codec.Cluster) {
			var b bytes.Buffer
			written := codec.WriteSnapshot(&b, codec.Header{}, s, c)
			_, loaded, _, err := codec.ReadSnapshot(&b)
			if err := errors.Join(written, err); err != nil {
				t.Fatal(err)
			}
			*s = *loaded
		}},
	} {
		if differs := sum(c.change) != original; differs != c.differs {
			t.Errorf("%s: the digest differs: %v, want %v", name, differs, c.differs)
		}
	}
}

func TestPacedWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		w := &pacedWriter{ctx, io.Discard, time.Now()}
		for work, want := range map[time.Duration]time.Duration{0: 0, 2 * workPeriod: pausePeriod} {
			time.Sleep(work)
			began := time.Now()
			if _, err := w.Write(nil); err != nil || time.Since(began) != want {
				t.Errorf("after %v of work: paused for %v, error %v", work, time.Since(began), err)
			}
		}

		cancel()
		if _, err := w.Write(nil); err == nil {
			t.Error("a write succeeded after the cancellation")
		}
	})
}
