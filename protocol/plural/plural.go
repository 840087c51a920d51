// Package plural formats a count with its noun, so that no message says "1 sequences".
package plural

import "fmt"

// Count returns the number followed by the noun, which gets an s unless the number is 1.
func Count[N int | int64 | uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
