package phrase

import (
	"fmt"
	"strings"
)

// Count returns the number followed by the noun, which gets an s unless the number is 1.
func Count[N int | int64 | uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Listed is the maximum number of names that List shows.
const Listed = 3

// List joins a few names with the separator. If there are more, it joins the first ones with commas, and counts the others.
func List(names []string, separator string) string {
	if len(names) <= Listed {
		return strings.Join(names, separator)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:Listed], ", "), len(names)-Listed)
}
