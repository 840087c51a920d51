// Package bigslice appends to and clones slices that may have a million entries. Go copies a slice
// in one step that nothing can interrupt. The garbage collector and other goroutines would
// wait for it, up to a tenth of a second. This package copies in small steps.
package bigslice

// step is how many entries are copied without a chance to interrupt.
const step = 1024

// Append does what append does for one entry.
func Append[T any](list []T, entry T) []T {
	if len(list) == cap(list) && len(list) >= step {
		list = copied(list, len(list)+len(list)/2)
	}
	return append(list, entry)
}

// Clone does what slices.Clone does.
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

// copyStep copies one step. It must not be inlined, because a goroutine can be interrupted where
// it enters a function. It can't be within copy, and a loop around copy alone spends hardly any
// time outside of it.
//
//go:noinline
func copyStep[T any](to, from []T) { copy(to, from) }
