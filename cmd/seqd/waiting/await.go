package waiting

import (
	"slices"
	"time"

	"seqd/raftfsm/node/storage"
)

// These limit how long a command waits for the server.
const (
	startWait   = 2 * time.Minute // The server must load the data.
	answersWait = 5 * time.Second // The other nodes may not be running.
	archiveWait = 3 * time.Second // An empty server reads its archive every second.
)

// NoticeTime is how long an empty node needs to find a new cluster, and to tell its clients of it.
const NoticeTime = 1500 * time.Millisecond

// poll returns the first state of a server that is among the wanted ones, or its state after the given time.
func poll(w *storage.Watch, limit time.Duration, wanted ...storage.WaitState) storage.WaitState {
	for end := time.Now().Add(limit); ; time.Sleep(20 * time.Millisecond) {
		if s := w.State(); slices.Contains(wanted, s) || s == storage.Exited || time.Now().After(end) {
			return s
		}
	}
}

// Await waits until a server that has received data accepts clients, or needs something else, and returns its state.
func Await(w *storage.Watch) storage.WaitState {
	s := poll(w, startWait, storage.AcceptsClients, storage.AwaitsDrop, storage.AwaitsArchive, storage.AwaitsAnswers,
		storage.AwaitsJoins)
	if s == storage.AwaitsAnswers || s == storage.AwaitsArchive { // Either may be over in a moment.
		s = poll(w, answersWait, storage.AcceptsClients, storage.AwaitsDrop, storage.AwaitsJoins)
	}
	if s == storage.AwaitsJoins {
		s = poll(w, answersWait, storage.AcceptsClients)
	}

	return s
}

// Archive returns what an empty server knows about its archive. Unless the archive is unused, it waits for a new
// reading, because the operator may just have dropped the table.
func Archive(w *storage.Watch) storage.WaitState { return poll(w, archiveWait, storage.ArchiveUnused) }
