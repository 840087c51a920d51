package lease

import (
	"fmt"
	"slices"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm/internal/explore"
)

// modelStep is a transition of a model with states of type S.
type modelStep[S comparable] struct {
	state           S
	what, violation string
}

// explorable is a model with states of type S.
type explorable[S comparable] interface {
	// next returns all possible successors of a state. It may reuse the slice that it returns.
	next(S) []modelStep[S]
	startTrace()
}

// tracer describes the steps of a model only after a violation has been found, because formatting is slow.
type tracer struct{ tracing bool }

func (r *tracer) startTrace() { r.tracing = true }

func (r *tracer) describe(what string, args ...any) string {
	if !r.tracing {
		return ""
	}
	return fmt.Sprintf(what, args...)
}

// deferUnless skips a subtest in the quick tier, unless its name is one of the given small configurations.
func deferUnless(t *testing.T, name string, small ...string) {
	t.Helper()
	if !slices.Contains(small, name) {
		testskip.Slow(t, testskip.MoreCases)
	}
}

// exploreStates returns the shortest trace that leads to a violation, if any.
func exploreStates[S comparable](t *testing.T, begin S, m explorable[S], limit int) (trace []string) {
	parts := func(x *modelStep[S]) (*S, string, string) { return &x.state, x.what, x.violation }
	return explore.Model[S, modelStep[S]]{Next: m.next, Parts: parts, StartTrace: m.startTrace}.Explore(t, begin, limit)
}
