package manual

import (
	"fmt"
	"strings"
	"testing"
)

// WithBlocks returns the code of an example with another size of the blocks that it caches. Code that fetches no blocks
// stays as it is. The test fails if the code has its size in an unknown form.
func WithBlocks(t testing.TB, code string, size int) string {
	t.Helper()

	if !strings.Contains(code, "nextval_range") {
		return code
	}

	changes := map[string]string{", 1000)": fmt.Sprintf(", %d)", size), "<= 500": fmt.Sprint("<= ", size/2)}
	if strings.Contains(code, "BLOCK_SIZE") {
		changes = map[string]string{"BLOCK_SIZE = 1000 ": fmt.Sprintf("BLOCK_SIZE = %d ", size)}
	}

	for old, with := range changes {
		if strings.Count(code, old) != 1 {
			t.Fatalf("%q must occur once in:\n%s", old, code)
		}
		code = strings.Replace(code, old, with, 1)
	}

	return code
}
