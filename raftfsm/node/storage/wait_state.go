package storage

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// WaitState tells a command what the server in its data directory is waiting for. The command may be unable to find
// that out itself, because it lacks the archive's password and the cluster's certificates.
//
// The state is the first byte of waitingFile, so a reader never sees half of a change. The settings follow it.
type WaitState byte

// The first three states are those of an empty server, and the others follow when it has received data.
const (
	ArchiveUnread WaitState = '?' // The server has no archive, or could not read it.
	ArchiveUnused WaitState = 'e'
	ArchiveUsed   WaitState = 'u'

	Starting       WaitState = 's'
	AwaitsDrop     WaitState = 'd' // The archive belongs to another cluster.
	AwaitsArchive  WaitState = 'a' // The archive cannot be used for another reason.
	AwaitsAnswers  WaitState = 'n' // The server does not serve until the other nodes have answered.
	AwaitsJoins    WaitState = 'j' // The server accepts clients, but another running node does not.
	AcceptsClients WaitState = 'r'
	Exited         WaitState = 'x' // Only Watch.State returns this.
)

// Report publishes the server's state.
func (v *Vacancy) Report(s WaitState) {
	if s != v.state {
		v.state = s
		_, _ = v.note.WriteAt([]byte{byte(s)}, 0) // After an error, a command reports that the server is not ready.
	}
}

// Watch follows the state of one waiting server, even after that server has ended its wait.
type Watch struct{ note *os.File }

// WatchWaiting returns a Watch for the server that waits in the directory at path, or nil if there is none. The caller
// must close a Watch.
func WatchWaiting(path string) *Watch {
	f, err := os.Open(filepath.Join(path, waitingFile))
	if err != nil {
		return nil
	}

	w := &Watch{note: f}
	if !w.waits() {
		w.Close()
		return nil
	}

	return w
}

func (w *Watch) waits() bool {
	return errors.Is(unix.Flock(int(w.note.Fd()), unix.LOCK_SH|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// State returns the server's current state.
func (w *Watch) State() WaitState {
	waits := w.waits() // This comes first, because the server reports its last state before it unlocks the file.
	b := []byte{byte(ArchiveUnread)}
	_, _ = w.note.ReadAt(b, 0) // An error leaves the state that promises nothing.

	if s := WaitState(b[0]); waits || s == AcceptsClients || s == AwaitsJoins {
		return s
	}

	return Exited
}

// Close releases the Watch.
func (w *Watch) Close() { _ = w.note.Close() }

// Waiting returns the settings of the server that waits in the directory at path, if there is one.
func Waiting(path string) (settings []byte, ok bool) {
	w := WatchWaiting(path)
	if w == nil {
		return nil, false
	}
	defer w.Close()

	_, _ = w.note.Seek(1, io.SeekStart)
	settings, _ = io.ReadAll(w.note) // The caller rejects incomplete settings.
	return settings, true
}
