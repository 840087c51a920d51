package charset

// lengthFunc returns the length in bytes of the first character of its non-empty argument, or 0 if that character
// is invalid. The implementations correspond to PostgreSQL's verifychar functions: they check only validity, not
// whether the character has a Unicode equivalent.
type lengthFunc func(text []byte) int

func singleLength(text []byte) int {
	if text[0] == 0 {
		return 0
	}
	return 1
}

func high(c byte) bool { return c >= 0x80 }

// euc reports whether c is valid as a byte of a multibyte EUC character.
func euc(c byte) bool { return c >= 0xa1 && c <= 0xfe }

func eucLength(text []byte) int {
	switch {
	case !high(text[0]):
		return singleLength(text)
	case len(text) > 1 && euc(text[0]) && euc(text[1]):
		return 2
	}

	return 0
}

func eucJPLength(text []byte) int {
	switch {
	case text[0] == 0x8e: // half-width katakana
		if len(text) > 1 && text[1] >= 0xa1 && text[1] <= 0xdf {
			return 2
		}
		return 0
	case text[0] == 0x8f: // JIS X 0212
		if len(text) > 2 && euc(text[1]) && euc(text[2]) {
			return 3
		}
		return 0
	}

	return eucLength(text)
}

func sjisLength(text []byte) int {
	c := text[0]
	switch {
	case !high(c), c >= 0xa1 && c <= 0xdf:
		return singleLength(text)
	case len(text) < 2 || c < 0x81 || c > 0xfc || c == 0xa0:
		return 0
	case text[1] >= 0x40 && text[1] <= 0xfc && text[1] != 0x7f:
		return 2
	}

	return 0
}

// doubleLength is the lengthFunc for BIG5, GBK and UHC. PostgreSQL reserves the sequence 0x8d 0x20 as always
// invalid.
func doubleLength(text []byte) int {
	switch {
	case !high(text[0]):
		return singleLength(text)
	case len(text) < 2 || text[1] == 0 || (text[0] == 0x8d && text[1] == ' '):
		return 0
	}

	return 2
}

func gb18030Length(text []byte) int {
	digit := func(c byte) bool { return c >= '0' && c <= '9' }
	lead := func(c byte) bool { return c >= 0x81 && c <= 0xfe }
	switch {
	case !high(text[0]):
		return singleLength(text)
	case len(text) < 2 || !lead(text[0]):
		return 0
	case digit(text[1]):
		if len(text) > 3 && lead(text[2]) && digit(text[3]) {
			return 4
		}
		return 0
	case text[1] >= 0x40 && text[1] <= 0xfe && text[1] != 0x7f:
		return 2
	}

	return 0
}
