// Package highwater maintains the highest value that any of several goroutines has seen.
package highwater

// Mark is an atomic integer, such as *atomic.Uint64.
type Mark[N int64 | uint64] interface {
	Load() N
	CompareAndSwap(old, new N) bool
}

// Raise stores n in mark if it is higher than the current value, and reports whether it was.
func Raise[N int64 | uint64](mark Mark[N], n N) bool {
	for {
		current := mark.Load()
		if n <= current {
			return false
		}
		if mark.CompareAndSwap(current, n) {
			return true
		}
	}
}
