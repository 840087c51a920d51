package main

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestProgressBreaksOnlySilences(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		p := newProgress(&out)
		stop := p.breakSilences()

		time.Sleep(6 * time.Second)
		p.describe(func() string { return "compiling" })
		time.Sleep(11 * time.Second)

		for range 3 {
			fmt.Fprintln(p, "ok")
			time.Sleep(4 * time.Second)
		}

		time.Sleep(2 * time.Second)
		stop()
		time.Sleep(time.Minute)

		const want = "... 5s: listing the packages\n... 10s: compiling\n... 15s: compiling\nok\nok\nok\n... 30s: compiling\n"
		if out.String() != want {
			t.Errorf("got\n%s\nwant\n%s", &out, want)
		}
	})
}
