package eventloop

import "testing"

func TestNeeded(t *testing.T) {
	for _, c := range []struct {
		what       string
		lead, busy int
		used       float64
		want       int
	}{
		{"one is enough", 1, 10, 0.5, 1},
		{"its processor is full", 1, 18, 0.9, 2},
		{"it waits for a processor that its clients have", 1, 18, 0.6, 1},
		{"it never catches up, whoever has the processor", 1, checksPerPeriod, 0.6, 2},
		{"a query beside it has a processor", 1, 5, 1.2, 1},
		{"both are needed", 2, 8, 1.2, 2},
		{"one could do the work of both", 2, 8, 0.7, 1},
		{"the second idles beside a query", 2, 0, 1.2, 1},
		{"four are full", 4, 17, 3.7, 5},
	} {
		if got := pollersNeeded(c.lead, c.busy, c.used); got != c.want {
			t.Errorf("%s: %d pollers, want %d", c.what, got, c.want)
		}
	}
}
