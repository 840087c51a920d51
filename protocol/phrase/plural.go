package phrase

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
)

// Noun returns the noun for a count of n. It gets an s unless n is 1, so that no message says "1 sequences".
func Noun[N int | int64 | uint64](n N, noun string) string {
	if n == 1 {
		return noun
	}
	return noun + "s"
}

// Count returns the number followed by its noun: 1 client, 2000 clients.
func Count[N int | int64 | uint64](n N, noun string) string {
	return fmt.Sprintf("%d %s", n, Noun(n, noun))
}

// GroupedCount is like Count, but separates the thousands: 2,000 clients.
func GroupedCount(n int64, noun string) string {
	return humanize.Comma(n) + " " + Noun(n, noun)
}

// Listed is the maximum number of names that List shows.
const Listed = 3

// List joins a few names with the separator. If there are more, it joins the first ones with commas, and
// counts the others.
func List(names []string, separator string) string {
	if len(names) <= Listed {
		return strings.Join(names, separator)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:Listed], ", "), len(names)-Listed)
}
