package budget

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// nap is like time.Sleep for a positive duration well below a millisecond. On Linux, an idle Go runtime waits for its
// own timers in whole milliseconds, so nap waits for a timer of the kernel.
func nap(d time.Duration) {
	if awaitKernelTimer(d) != nil { // The process may have run out of file descriptors.
		time.Sleep(d)
	}
}

func awaitKernelTimer(d time.Duration) error {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK)
	if err != nil {
		return err
	}

	timer := os.NewFile(uintptr(fd), "timer")
	defer timer.Close()

	expiry := unix.ItimerSpec{Value: unix.NsecToTimespec(d.Nanoseconds())}
	if err := unix.TimerfdSettime(fd, 0, &expiry, nil); err != nil {
		return err
	}

	var expirations [8]byte
	_, err = timer.Read(expirations[:])
	return err
}

// yieldThread offers the core to other threads. The Go runtime makes the same system call, so sandboxes allow it.
func yieldThread() { _, _, _ = unix.RawSyscall(unix.SYS_SCHED_YIELD, 0, 0, 0) }
