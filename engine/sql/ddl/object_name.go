package ddl

import (
	"strconv"
	"unicode/utf8"
)

// maxName is NAMEDATALEN - 1.
const maxName = 63

// objectName corresponds to PostgreSQL's makeObjectName. It returns name1_name2_label, and shortens the longer of the
// two names until the result fits in maxName bytes.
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

// clip truncates s to at most n bytes, without splitting a character.
func clip(s string, n int) string {
	for n > 0 && n < len(s) && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// numbered returns the label for an attempt to choose an unused name. Every attempt except the first appends a number.
func numbered(label string, pass int) string {
	if pass == 0 {
		return label
	}
	return label + strconv.Itoa(pass)
}
