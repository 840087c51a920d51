package backups

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/protocol/sqlstate"
)

func endless(w io.Writer) error {
	_, err := io.Copy(w, rand.Reader)
	return err
}

// fetch reads a backup to its end, and pauses before each part.
func fetch(table *Table, token uint64, pause time.Duration) (data []byte, err error) {
	for token != 0 {
		time.Sleep(pause)
		part, err := table.Part(token)
		if err != nil {
			return data, err
		}

		data = append(data, part.Data...)
		token = part.Token
	}

	return data, nil
}

func TestSlowClientGetsTheWholeBackup(t *testing.T) {
	for _, size := range []int{0, 1, partSize, 2*partSize + 1} {
		synctest.Test(t, func(t *testing.T) {
			want := make([]byte, size)
			_, _ = rand.Read(want)

			table := New(Config{})
			token, err := table.Begin(func(w io.Writer) error {
				_, err := w.Write(want)
				return err
			})

			must.OK(t, err)

			got, err := fetch(table, token, idleTimeout-time.Second)
			if err != nil || !bytes.Equal(got, want) {
				t.Errorf("got %d of %d bytes, and %v", len(got), size, err)
			}
		})
	}
}

func TestFailedBackupDoesNotLookComplete(t *testing.T) {
	table := New(Config{})
	failure := errors.New("cannot encode")
	token, err := table.Begin(func(io.Writer) error { return failure })
	must.OK(t, err)

	if _, err := fetch(table, token, 0); err != failure {
		t.Errorf("got %v", err)
	}
}

// The bubble also fails the test if a backup's goroutine is left behind.
func TestAbandonedBackupsFreeTheirPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := New(Config{})
		defer table.EndAll()

		var token uint64
		for range openMax {
			var err error
			token, err = table.Begin(endless)
			must.OK(t, err)
		}

		if _, err := table.Begin(endless); sqlstate.CodeOf(err) != sqlstate.ConfigurationLimitExceeded {
			t.Errorf("one backup too many: %v", err)
		}

		time.Sleep(idleTimeout + time.Second)
		if _, err := table.Part(token); !errors.Is(err, errOver) {
			t.Errorf("after the timeout: %v", err)
		}

		_, err := table.Begin(endless)
		must.OK(t, err)
	})
}

func TestBackupCountsEvenIfItsTimeIsNotRecorded(t *testing.T) {
	table := New(Config{
		Logger: slog.New(slog.DiscardHandler),
		Record: func(time.Time) error { return errors.New("no directory") },
	})
	before := table.Last()
	table.Saved(time.Unix(1000, 0))

	if before != 0 || table.Last() != 1000 {
		t.Errorf("the time went from %d to %d", before, table.Last())
	}
}
