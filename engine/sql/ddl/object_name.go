package ddl

import (
	"strconv"
	"unicode/utf8"
)

// maxName is NAMEDATALEN - 1.
const maxName = 63

// objectName is PostgreSQL's makeObjectName. It returns name1_name2_label, and shortens the longer
// of the two names until that fits.
func objectName(name1, name2, label string) string {
	overhead := 0
	if name2 != "" {
		overhead++
	}
	if label != "" {
		overhead += len(label) + 1
	}
	n1, n2 := len(name1), len(name2)
	for n1+n2 > maxName-overhead {
		if n1 > n2 {
			n1--
		} else {
			n2--
		}
	}
	name := clip(name1, n1)
	if name2 != "" {
		name += "_" + clip(name2, n2)
	}
	if label != "" {
		name += "_" + label
	}
	return name
}

// clip returns the first n bytes of s, or fewer, so that it cuts no character.
func clip(s string, n int) string {
	for n > 0 && n < len(s) && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// numbered returns the label for another try: the first has no number.
func numbered(label string, pass int) string {
	if pass == 0 {
		return label
	}
	return label + strconv.Itoa(pass)
}
