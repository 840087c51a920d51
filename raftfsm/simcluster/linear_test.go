package simcluster

import (
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"seqd/engine"
	"seqd/engine/sequence"
)

// linearizable returns the model of a sequence with CACHE 1 as users see it, without epochs: a position that
// nextval advances and setval sets. Values may be skipped at any time, so nextval and reads may find the position
// further ahead than expected, but never further back. A request without a reply may take effect at any time after
// it was sent, including after all other requests.
func linearizable(q *seq, start sequence.State) porcupine.Model {
	sign := int64(1)
	if q.params.Increment < 0 {
		sign = -1
	}

	return porcupine.Model{
		Init: func() any { return start },
		Step: func(state, input, output any) (bool, any) {
			at := state.(sequence.State)
			o := input.(*operation)
			ahead := func(v int64) bool { return sign*v > sign*at.LastValue }
			switch o.kind {
			case next:
				return ahead(o.value) || (o.value == at.LastValue && !at.IsCalled), sequence.State{
					LastValue: o.value,
					IsCalled:  true,
				}
			case read:
				is := sequence.State{LastValue: o.state.LastValue, IsCalled: o.state.IsCalled}
				lost := is.IsCalled && (ahead(is.LastValue) || is.LastValue == at.LastValue)
				return is == at || lost, is
			default:
				return true, sequence.State{LastValue: o.state.LastValue, IsCalled: o.state.IsCalled}
			}
		},
		DescribeOperation: describe,
	}
}

// comparedModel is like linearizable, for a sequence with swaps and comparisons. Its state is the rank of the next
// value, because a swap can change is_called without making that durable.
func comparedModel(q *seq, start sequence.State) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return q.rank(start) },
		Step: func(state, input, _ any) (bool, any) {
			at := state.(int64)
			o := input.(*operation)
			switch {
			case o.kind == next:
				return q.rank(sequence.State{LastValue: o.value}) >= at, o.rank()
			case o.kind == read:
				return o.rank() >= at, o.rank()
			case o.comparison.Forward:
				return true, max(at, o.rank())
			case q.rank(o.comparison.From) >= at:
				return true, o.rank()
			}

			return o.outcome == unknown, at // The comparison fails.
		},
		DescribeOperation: describe,
	}
}

func describe(input, _ any) string { return input.(*operation).String() }

// operations returns the operations of a history that the model covers.
func operations(list []*operation, q *seq) (some []porcupine.Operation) {
	clients := []string{}
	for _, o := range list {
		peeks := o.kind == compare && o.rank() < q.rank(o.comparison.From)
		counts := o.outcome == done || (o.outcome == unknown && (o.kind == set || o.kind == restart || peeks))
		// Gaps are allowed, so the later requests of a pipeline can be omitted. Ordering so many concurrent
		// requests would take too long, and audit checks all of them anyway.
		if o.within || o.seq != q || !counts || o.kind == create || o.kind == drop {
			continue
		}

		i := slices.Index(clients, o.session)
		if i < 0 {
			i = len(clients)
			clients = append(clients, o.session)
		}

		some = append(some, porcupine.Operation{ClientId: i, Input: o, Call: o.call, Return: o.ret})
	}

	return some
}

// linearTimeout is the time limit of the linearizability checker, in real time.
const linearTimeout = 20 * time.Second

// checkLinear checks the history of a cluster that began with the state "initial", which may be nil.
func checkLinear(list []*operation, q *seq, initial *engine.Store) porcupine.CheckResult {
	start := sequence.State{LastValue: q.params.Start}
	if initial != nil {
		if p, restored := initial.Position(q.id); restored {
			start = sequence.State{LastValue: p.State.LastValue, IsCalled: p.State.IsCalled}
		}
	}

	model := linearizable
	if q.compares {
		model = comparedModel
	}

	return porcupine.CheckOperationsTimeout(model(q, start), operations(list, q), linearTimeout)
}
