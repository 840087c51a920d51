package console

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// count formats a number for reading: 999, 12,345 or 3.1 million.
func count(n float64) string {
	for _, unit := range []struct {
		size float64
		name string
	}{{1e18, "quintillion"}, {1e15, "quadrillion"}, {1e12, "trillion"}, {1e9, "billion"}, {1e6, "million"}} {
		if n >= 0.9995*unit.size {
			return digits(n/unit.size) + " " + unit.name
		}
	}

	return grouped(strconv.FormatFloat(math.Floor(n), 'f', 0, 64))
}

// grouped inserts thousands separators into an integer.
func grouped(n string) string {
	sign := n[:len(n)-len(strings.TrimPrefix(n, "-"))]
	n = strings.TrimPrefix(n, "-")
	for i := len(n) - 3; i > 0; i -= 3 {
		n = n[:i] + "," + n[i:]
	}
	return sign + n
}

// digits formats n with one decimal place if it is below 10, and otherwise with none.
func digits(n float64) string {
	if n < 9.95 {
		return strings.TrimSuffix(strconv.FormatFloat(n, 'f', 1, 64), ".0")
	}
	return strconv.FormatFloat(n, 'f', 0, 64)
}

// rate formats a rate of events.
func rate(perSecond float64) string {
	switch {
	case perSecond <= 0:
		return "0"
	case perSecond < 0.1:
		return "< 0.1"
	case perSecond < 9.95:
		return digits(perSecond)
	}

	return count(math.Round(perSecond))
}

// size formats a number of bytes.
func size(n float64) string {
	for _, unit := range []struct {
		size float64
		name string
	}{{1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}} {
		if n >= unit.size {
			return digits(n/unit.size) + " " + unit.name
		}
	}

	return count(n) + " B"
}

const (
	day  = 24 * time.Hour
	year = 365.25 * 24 * 3600 // In seconds.
)

// span formats a duration in a single unit: 12 s, 5 min, 3 days or 41 years.
func span(d time.Duration) string { return long(d.Seconds()) }

// long formats a duration in a single unit, like the function span. It takes seconds, so it can format times that
// would overflow a time.Duration.
func long(seconds float64) string {
	switch {
	case seconds < 1:
		return "under 1 s"
	case seconds < 120:
		return fmt.Sprintf("%.0f s", math.Floor(seconds))
	case seconds < 2*3600:
		return fmt.Sprintf("%.0f min", math.Floor(seconds/60))
	case seconds < 48*3600:
		return fmt.Sprintf("%.0f hours", math.Floor(seconds/3600))
	case seconds < 2*year:
		return fmt.Sprintf("%.0f days", math.Floor(seconds/day.Seconds()))
	case seconds < 1000*year:
		return fmt.Sprintf("%.0f years", math.Floor(seconds/year))
	}

	return "over 1,000 years"
}

// visible makes every character of a name visible. It escapes unprintable characters, including bidirectional
// controls, and quotes a name with leading or trailing spaces.
func visible(name string) string {
	var b strings.Builder
	for _, r := range name {
		if unicode.IsPrint(r) {
			b.WriteRune(r)
		} else {
			fmt.Fprintf(&b, `\u%04X`, r)
		}
	}

	if s := b.String(); strings.TrimSpace(s) == s {
		return s
	}

	return `"` + b.String() + `"`
}

// shorten collapses white space in s and truncates it to at most limit bytes, without splitting a character.
func shorten(s string, limit int) string {
	s = visible(strings.Join(strings.Fields(s), " "))
	if len(s) <= limit {
		return s
	}

	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}

	return s[:limit] + "…"
}
