package pgtypes

import (
	"strconv"
	"strings"
)

// NewTID returns a tid value, which locates a row by page and line number.
func NewTID(page uint32, line uint16) Value {
	text := "(" + strconv.FormatUint(uint64(page), 10) + "," + strconv.Itoa(int(line)) + ")"
	return newScalar(int64(page)<<16|int64(line), text)
}

func parseTID(s string) (Value, error) {
	_, inside, _ := strings.Cut(s, "(")
	inside, _, closed := strings.Cut(inside, ")")
	first, second, _ := strings.Cut(inside, ",")
	page, noPage := strconv.ParseUint(strings.TrimLeft(first, " "), 10, 32)

	line, noLine := strconv.ParseUint(strings.TrimLeft(second, " "), 10, 16)
	if !closed || noPage != nil || noLine != nil {
		return Null(), invalidSyntax("tid", s)
	}

	return NewTID(uint32(page), uint16(line)), nil
}
