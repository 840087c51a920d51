package logsink

import (
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// pipeTicks is the number of ticks for which the runtime must be stopped while standard error is full.
	pipeTicks = 5
	// fileTicks applies if standard error is a file. The kernel does not show whether a write to a file would block, so
	// the runtime must be stopped for longer than any pause of a live process.
	fileTicks = 30
)

// watchdog is the state of ExitIfCrashBlocks. It is global because watch must not use the heap or grow its stack.
var watchdog struct {
	beats  uint32 // Increases while goroutines run. It is accessed without package atomic, which the race detector instruments.
	tick   unix.Timespec
	noWait unix.Timespec
	stderr unix.PollFd
}

// ExitIfCrashBlocks makes the process exit with the given status if it crashes while standard error is blocked. Call it
// at most once.
//
// After a panic or a fatal error, the Go runtime stops all goroutines and writes its report directly to standard error.
// If that write blocks, the process neither serves nor exits, and it ignores SIGTERM. A goroutine in a system call is
// not stopped, so one such goroutine checks at every tick whether the others still run. It counts ticks instead of
// reading a clock, so that a pause of the whole process, as by SIGSTOP, is not taken for a crash.
func ExitIfCrashBlocks(tick time.Duration, status int) {
	watchdog.tick = unix.NsecToTimespec(int64(tick))
	watchdog.stderr = unix.PollFd{Fd: int32(syscall.Stderr), Events: unix.POLLOUT}

	go func() {
		info, err := os.Stderr.Stat()
		watch(err == nil && info.Mode().IsRegular(), uintptr(status))
	}()

	go func() {
		for range time.Tick(tick) {
			// The runtime prints the first line of a fatal error before it stops the other goroutines. ReadMemStats stops
			// them, and then waits for the thread that prints.
			if Stderr.blocked() {
				runtime.ReadMemStats(new(runtime.MemStats))
			}

			beat()
		}
	}()
}

//go:norace
//go:noinline
func beat() { watchdog.beats++ }

// entersyscall tells the scheduler that the goroutine is in a system call. The runtime keeps this name available to
// other packages (go.dev/issue/67401). Afterward, the goroutine may only call functions that never grow the stack.
//
//go:linkname entersyscall runtime.entersyscall
func entersyscall()

// watch never returns. For the scheduler, it is a single system call.
//
//go:nosplit
//go:norace
//go:nocheckptr
func watch(file bool, status uintptr) {
	w := &watchdog
	seen, missed := w.beats, 0
	entersyscall()

	for {
		_, _, interrupted := syscall.RawSyscall6(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&w.tick)), 0, 0, 0, 0, 0)
		if interrupted != 0 {
			continue
		}

		if w.beats != seen {
			seen, missed = w.beats, 0
			continue
		}
		missed++

		writable, _, _ := syscall.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&w.stderr)), 1, uintptr(unsafe.Pointer(&w.noWait)), 0, 0, 0)
		if (writable == 0 && missed >= pipeTicks) || (file && missed >= fileTicks) {
			_, _, _ = syscall.RawSyscall6(unix.SYS_EXIT_GROUP, status, 0, 0, 0, 0, 0)
		}
	}
}
