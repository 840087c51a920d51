package e2e

import (
	"runtime"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"seqd/cmd/e2e/harness/must"
)

// usage is what a process has used since its start. The sizes are in bytes.
type usage struct {
	cpu                time.Duration
	memory, peakMemory int64 // Resident memory.
	ownMemory          int64 // Resident memory without mapped files, which the kernel can reclaim.
}

// usageOf returns the usage of a process. It returns zeros on systems other than Linux.
func usageOf(t testing.TB, pid int) usage {
	t.Helper()

	if runtime.GOOS != "linux" {
		return usage{}
	}

	p, err := procfs.NewProc(pid)
	must.OK(t, err)
	stat, err := p.Stat()
	must.OK(t, err)
	status, err := p.NewStatus()
	must.OK(t, err)

	return usage{
		cpu:        time.Duration(stat.CPUTime() * float64(time.Second)),
		memory:     int64(status.VmRSS),
		peakMemory: int64(status.VmHWM),
		ownMemory:  int64(status.RssAnon),
	}
}

// bytesWritten returns how much a process has written to disk. Not every Linux kernel counts that, so only benchmarks
// may depend on it.
func bytesWritten(b *testing.B, pid int) uint64 {
	p, err := procfs.NewProc(pid)
	must.OK(b, err)
	disk, err := p.IO()
	must.OK(b, err)

	return disk.WriteBytes
}
