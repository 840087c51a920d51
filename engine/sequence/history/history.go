// Package history checks the values that clients received from a sequence: they must be within its bounds, unique, in
// order, and not invalidated by an earlier setval. It knows only what each call returned, and when the call began and
// ended.
//
// The package is for tests. It imports only the standard library, so that the tests of every layer can use it.
package history

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// Sequence describes the guarantees that clients can rely on.
type Sequence struct {
	Name                       string
	Start, Increment, Min, Max int64
	Cache                      int64 // With a CACHE above 1, sessions are not ordered among each other within a run.
	PerNode                    bool  // With order=node, nodes are not ordered among each other.
	Resets                     bool  // An epoch can begin at any value, and so repeat the values of other epochs.
}

// Op is the operation of a call.
type Op int

// The history of a sequence consists of these operations. Calls that had no effect are left out.
const (
	Next       Op = iota // The call received the values from First to Last.
	Unanswered           // The call may have allocated one value, but received no answer.
	Read                 // The call read the position First.
	Set                  // The call began Epoch at the position First, as setval and RESTART do.
	Advance              // The call made First a lower bound for all later values, as seqd.advance does.
	Drop                 // The call dropped the sequence.
)

// Call is one request of a client, with its result.
type Call struct {
	Op          Op
	First, Last int64  // Last is used only by Next, and equals First for a single value.
	Uncalled    bool   // The position has is_called = false, so that First is the next value.
	Epoch       uint64 // Epoch of the values or of the position. Later epochs have greater numbers.

	// Begin is a time before the request was sent, and End is a time after the answer arrived. All clients share the
	// clock, which can be a logical one. The calls of a session are executed in the order of Begin.
	Begin, End time.Duration
	Session    int // Number that is unique across all nodes and runs; 0 if unknown.
	Node       int
	Run        int // Number of the server run or test round. Sessions and their caches do not outlast a run.

	Source any // The test's own record of the call. If it is set, messages print it instead of the fields above.
}

// String describes the call in a message.
func (c Call) String() string {
	if c.Source != nil {
		return fmt.Sprint(c.Source)
	}
	return fmt.Sprintf("%s in epoch %d: session %d, node %d, run %d, from %v to %v",
		c.result(), c.Epoch, c.Session, c.Node, c.Run, c.Begin, c.End)
}

func (c Call) result() string {
	switch {
	case c.Op == Unanswered:
		return "no answer"
	case c.Op == Drop:
		return "the sequence was dropped"
	case c.Op != Next:
		return fmt.Sprintf("%s %d",
			map[Op]string{Read: "position", Set: "setval to", Advance: "lower bound"}[c.Op], c.First)
	case c.First != c.Last:
		return fmt.Sprintf("values %d to %d", c.First, c.Last)
	}

	return fmt.Sprintf("value %d", c.First)
}

// Recorder collects the calls of concurrent sessions on a logical clock, which also orders events that happen at the
// same instant of simulated time. The zero value is ready to use.
type Recorder struct {
	mu    sync.Mutex
	clock time.Duration
	calls []Call
}

// Begin returns the Begin of a call that is about to be made.
func (r *Recorder) Begin() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clock++
	return r.clock
}

// End records a call that has returned, and sets its End.
func (r *Recorder) End(c Call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clock++
	c.End = r.clock
	r.calls = append(r.calls, c)
}

// Calls returns the calls that have ended. The caller must not modify them.
func (r *Recorder) Calls() []Call {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clip(r.calls)
}

// Kind names the guarantee that a history violates.
type Kind string

// The checks report these kinds of violation.
const (
	OutOfBounds Kind = "value out of bounds"
	Duplicate   Kind = "duplicate value"
	OutOfOrder  Kind = "value out of order"
	Stale       Kind = "stale value"
	Gap         Kind = "gap"
)

// Violation is a call, or a pair of calls, that a correct sequence cannot produce.
type Violation struct {
	Sequence string
	Kind     Kind
	Detail   string
	Calls    []Call // The offending call is last. It follows the call that it contradicts, if there is one.
}

// String describes the violation, with one more line for each call.
func (v Violation) String() string {
	lines := []string{fmt.Sprintf("%s: %s: %s", v.Sequence, v.Kind, v.Detail)}
	for _, c := range v.Calls {
		lines = append(lines, c.String())
	}
	return strings.Join(lines, "\n\t")
}

// Violations is the result of a check.
type Violations []Violation

// Count returns the number of violations of one kind.
func (list Violations) Count(kind Kind) (n int) {
	for _, v := range list {
		if v.Kind == kind {
			n++
		}
	}
	return n
}

// maxShown limits the length of an error, because one fault can cause thousands of violations.
const maxShown = 10

// Err returns an error that describes the first violations, or nil if there is none.
func (list Violations) Err() error {
	var errs []error
	for _, v := range list[:min(len(list), maxShown)] {
		errs = append(errs, errors.New(v.String()))
	}

	if len(list) > maxShown {
		errs = append(errs, fmt.Errorf("and %d more violations", len(list)-maxShown))
	}

	return errors.Join(errs...)
}
