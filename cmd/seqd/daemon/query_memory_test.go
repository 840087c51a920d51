package daemon

import "testing"

func TestDefaultQueryMemory(t *testing.T) {
	for _, x := range []struct{ available, all, statement int64 }{
		{32, 16, 16}, {256, 96, 32}, {384, 96, 48}, {1024, 256, 128},
	} {
		if all, statement := defaultQueryMemory(x.available << 20); all>>20 != x.all || statement>>20 != x.statement {
			t.Errorf("got %d and %d MiB, want %+v", all>>20, statement>>20, x)
		}
	}
}
