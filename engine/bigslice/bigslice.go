// Package bigslice appends to and clones slices that can have millions of elements. The Go runtime cannot preempt a
// goroutine during a slice copy, so one large copy can stall the garbage collector and other goroutines for up to
// 100 ms. This package copies in small chunks instead.
package bigslice

// step is the number of elements copied between preemption points.
const step = 1024

// Append is like the built-in append for a single element.
func Append[T any](list []T, entry T) []T {
	if len(list) == cap(list) && len(list) >= step {
		list = copied(list, len(list)+len(list)/2)
	}
	return append(list, entry)
}

// Clone is like slices.Clone.
func Clone[T any](list []T) []T {
	if list == nil {
		return nil
	}
	return copied(list, len(list))
}

func copied[T any](list []T, capacity int) []T {
	to := make([]T, len(list), capacity)
	for i := 0; i < len(list); i += step {
		copyStep(to[i:], list[i:min(i+step, len(list))])
	}
	return to
}

// copyStep copies one chunk. It must not be inlined, because function entry is a preemption point. A goroutine
// cannot be preempted inside copy, and a plain loop around copy would spend almost all of its time there.
//
//go:noinline
func copyStep[T any](to, from []T) { copy(to, from) }
