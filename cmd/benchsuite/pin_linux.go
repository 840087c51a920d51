package main

import (
	"fmt"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// pin pins processes to one core until unpin is called.
func pin(pids []int) (unpin func(), err error) {
	var all, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		return func() {}, err
	}

	for i := range len(all) * 64 {
		if all.IsSet(i) {
			one.Set(i)
			break
		}
	}

	set := func(mask *unix.CPUSet) error {
		for _, pid := range pids {
			tasks, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))
			for _, t := range tasks {
				id, _ := strconv.Atoi(filepath.Base(t))
				// A thread that has just exited needs no pinning.
				if err := unix.SchedSetaffinity(id, mask); err != nil && err != unix.ESRCH {
					return fmt.Errorf("cannot pin the processes to one core: %w", err)
				}
			}
		}

		return nil
	}

	return func() { _ = set(&all) }, set(&one)
}
