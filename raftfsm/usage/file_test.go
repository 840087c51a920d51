package usage

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// Opening a named pipe blocks like a hung disk.
func TestHungFileDoesNotBlockClose(t *testing.T) {
	defer func(d time.Duration) { writeTimeout = d }(writeTimeout)

	writeTimeout = time.Millisecond

	path := filepath.Join(t.TempDir(), FileName)
	table := New()
	table.Open(path)

	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}

	table.serial++

	if err := table.Save(true); err != errWriteHangs {
		t.Errorf("Save returned %v", err)
	}
	if err := table.Close(); err != errWriteHangs {
		t.Errorf("Close returned %v", err)
	}

	reader, err := os.Open(path) // Let the write end.
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()

	<-table.file.writing
}
