package pgtypes

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// moneyInput matches the beginning of an amount. Its groups are the sign, the whole part, the cents, the digits that
// are rounded away, and the symbols at the end.
var moneyInput = sync.OnceValue(func() *regexp.Regexp {
	const currency = `[\s\v]*\$?[\s\v]*`
	return regexp.MustCompile(`^` + currency + `([-+(]?)` + currency +
		`([\d,]*)(?:\.(,*\d?,*\d?,*)(\d*))?([-+)$\s\v]*)`)
})

// normalizeMoney follows the C locale, because lc_monetary accepts no other.
func normalizeMoney(s string) (string, error) {
	match := moneyInput().FindStringSubmatch(s)
	negative := strings.ContainsAny(match[1]+match[5], "-(")
	fraction := strings.ReplaceAll(match[3], ",", "") + "00"

	cents, err := strconv.ParseUint(strings.ReplaceAll(match[2], ",", "")+fraction[:2], 10, 64)
	if match[4] >= "5" && cents < math.MaxUint64 {
		cents++
	}

	switch {
	case err != nil || cents > -math.MinInt64:
		return "", outOfRange("money", s)
	case len(match[0]) < len(s):
		return "", invalidSyntax("money", s)
	case cents > math.MaxInt64 && !negative:
		return "", outOfRange("money", s)
	}

	whole := strconv.FormatUint(cents/100, 10)
	for i := len(whole) - 3; i > 0; i -= 3 {
		whole = whole[:i] + "," + whole[i:]
	}

	text := "$" + whole + "." + strconv.FormatUint(100+cents%100, 10)[1:]
	if negative && cents > 0 {
		return "-" + text, nil
	}

	return text, nil
}
