package phrase

import "testing"

func TestDescribeInvisible(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeffacme":     "begins with a byte order mark (U+FEFF)",
		"ï»¿acme":        "begins with a byte order mark that was read in another encoding",
		" ":              "begins with a space (U+0020)",
		"acme  ":         "ends with a space (U+0020)",
		"acme\r":         "ends with a carriage return (U+000D)",
		"acme\x1a":       "ends with an invisible character (U+001A)",
		"山田\u3000":       "ends with an invisible character (U+3000)",
		"café\u200d":     "ends with an invisible character (U+200D)",
		"acme\u00a0corp": "contains a no-break space (U+00A0)",
		"ac\u200bme":     "contains a zero-width space (U+200B)",
		"ac\u00adme":     "contains an invisible character (U+00AD)",
		"ac\u200cme":     "contains an invisible character (U+200C)",
	} {
		if got := DescribeInvisible(text); got != want {
			t.Errorf("%+q: got %q, want %q", text, got, want)
		}
	}

	for _, text := range []string{
		"", "acme corp", "acme\t2026", "acme\x1f2026", "café", "cafe\u0301", "山田\u3000太郎", "می\u200cروم",
		"അവന്\u200d", "\u0600١", "👩\u200d💻", "❤\ufe0f\u200d🔥", "🏴\U000e0067\U000e0062\U000e007f", "\xff",
	} {
		if got := DescribeInvisible(text); got != "" {
			t.Errorf("%+q: got %q, want nothing", text, got)
		}
	}
}
