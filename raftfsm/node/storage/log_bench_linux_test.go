package storage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

// BenchmarkLogStore measures the log store without Raft, with and without its tail file. That is a lower bound for the
// cost of a log entry. For comparison, it also measures a write to an append-only file, which is how Redis makes a
// batch of commands durable.
func BenchmarkLogStore(b *testing.B) {
	data := make([]byte, 32)
	for name, format := range map[string]uint64{"bolt": 0, "tail": tailFormat} {
		b.Run(name, func(b *testing.B) {
			store := run(b, b.TempDir(), format).log.Entries
			var index uint64
			storeEntries := func(n int) error {
				entries := make([]*raft.Log, n)
				for i := range entries {
					index++
					entries[i] = &raft.Log{Index: index, Term: 1, Data: data}
				}
				return store.StoreLogs(entries)
			}

			if err := storeEntries(20_000); err != nil { // A node keeps about this many entries after a snapshot.
				b.Fatal(err)
			}

			measureCPU(b, func() error { return storeEntries(1) })
		})
	}

	b.Run("append", func(b *testing.B) {
		file, err := os.Create(filepath.Join(b.TempDir(), "log"))
		if err != nil {
			b.Fatal(err)
		}
		defer file.Close()

		measureCPU(b, func() error {
			_, err := file.Write(data)
			return errors.Join(err, unix.Fdatasync(int(file.Fd())))
		})
	})
}

// measureCPU runs the benchmark loop, and also reports the CPU time of each write.
func measureCPU(b *testing.B, write func() error) {
	used := func() int64 {
		var t unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t); err != nil {
			b.Fatal(err)
		}
		return t.Nano()
	}

	before := used()
	for b.Loop() {
		if err := write(); err != nil {
			b.Fatal(err)
		}
	}

	b.ReportMetric(float64(used()-before)/float64(b.N), "cpu-ns/op")
}
