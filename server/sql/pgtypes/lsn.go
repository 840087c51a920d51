package pgtypes

import (
	"strconv"
	"strings"
)

// parseLSN is pg_lsn_in: two hexadecimal numbers of up to eight digits each.
func parseLSN(s string) (Value, error) {
	high, low, _ := strings.Cut(s, "/")
	h, ok1 := lsnHalf(high)

	l, ok2 := lsnHalf(low)
	if !ok1 || !ok2 {
		return Null(), invalidSyntax("pg_lsn", s)
	}

	return NewInt(int64(h<<32 | l)), nil
}

func lsnHalf(s string) (uint64, bool) {
	for i := 0; i < len(s); i++ {
		if !isHex(s[i]) {
			return 0, false
		}
	}

	n, err := strconv.ParseUint(s, 16, 32)
	return n, err == nil && len(s) <= 8
}

func appendLSN(dst []byte, v Value) []byte {
	hex := strconv.FormatUint(uint64(v.num)>>32, 16) + "/" + strconv.FormatUint(uint64(uint32(v.num)), 16)
	return append(dst, strings.ToUpper(hex)...)
}
