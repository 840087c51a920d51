package config

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Bytes is a size in bytes. It can be written with PostgreSQL's units (64MB, 1GB), with IEC units (64MiB), with
// Kubernetes' units (64Mi), or as a plain number. In all forms, a kilobyte is 1,024 bytes.
type Bytes int64

// minMemory is the smallest value that --statement-memory and --query-memory accept.
const minMemory = 1 << 20

var units = []struct {
	names []string
	size  int64
}{
	{[]string{"TiB", "TB", "Ti", "T"}, 1 << 40},
	{[]string{"GiB", "GB", "Gi", "G"}, 1 << 30},
	{[]string{"MiB", "MB", "Mi", "M"}, 1 << 20},
	{[]string{"KiB", "kB", "Ki", "K"}, 1 << 10},
	{[]string{"B"}, 1},
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *Bytes) UnmarshalText(text []byte) error {
	s := unquote(string(text))
	size := int64(1)
	if n, err := strconv.ParseInt(decimal(s), 0, 64); err == nil && n >= 0 && n < 1<<62 {
		*b = Bytes(n)
		return nil
	}

find:
	for _, u := range units {
		for _, name := range u.names {
			if n := len(s) - len(name); n > 0 && strings.EqualFold(s[n:], name) {
				s = strings.TrimSpace(s[:n])
				size = u.size
				break find
			}
		}
	}

	if size < 1<<30 { // Nobody means 1,125 GiB by 1.125GiB.
		if err := checkSeparators(s); err != nil {
			return err
		}
	}

	n, err := strconv.ParseFloat(s, 64)
	total := n * float64(size)
	if err != nil || (size == 1 && n != math.Trunc(n)) || total != total || total < 0 || total >= 1<<62 {
		return fmt.Errorf("%q: expected a size, such as 128MiB or 1GB", text)
	}

	*b = Bytes(n * float64(size))
	return nil
}

// String formats the size in the largest unit that divides it evenly.
func (b Bytes) String() string {
	for _, u := range units {
		if int64(b) >= u.size && int64(b)%u.size == 0 {
			return strconv.FormatInt(int64(b)/u.size, 10) + u.names[0]
		}
	}
	return strconv.FormatInt(int64(b), 10)
}

// MarshalText implements encoding.TextMarshaler.
func (b Bytes) MarshalText() ([]byte, error) { return []byte(b.String()), nil }
