package daemon

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestStorageReaderWithHungDisk checks that only one request waits for a hung disk, and that the state recovers.
func TestStorageReaderWithHungDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := make(chan uint64, 1)
		r := &storageReader{read: func() storageState { return storageState{free: <-disk} }}
		check := func(free uint64, wait time.Duration) {
			t.Helper()
			began := time.Now()
			if got := r.get(); got.free != free || time.Since(began) != wait {
				t.Errorf("got %d after %v, want %d after %v", got.free, time.Since(began), free, wait)
			}
		}

		disk <- 1
		check(1, 0)
		check(1, storageTimeout)
		check(1, 0)
		disk <- 2
		synctest.Wait()
		disk <- 3
		check(3, 0)
	})
}
