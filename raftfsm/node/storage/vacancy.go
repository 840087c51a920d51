package storage

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Vacancy is the empty data directory of a server that waits for data. It does not hold the directory's lock, so that
// seqd init and seqd restore can write there. Those commands learn the server's settings from waitingFile, which is
// valid only while the server has it locked.
type Vacancy struct {
	path     string // Absolute.
	settings []byte
	state    WaitState
	note     *os.File
}

// Occupy begins to wait in the directory at path, for which Open has returned ErrEmpty. It creates the directory if
// necessary. The caller must call Close.
func Occupy(path string, settings []byte) (*Vacancy, error) {
	v := &Vacancy{path: Absolute(path), settings: settings, state: ArchiveUnread}
	if err := v.post(); err != nil {
		return nil, withPermissionAdvice(err)
	}

	return v, nil
}

// Path returns the absolute path of the directory.
func (v *Vacancy) Path() string { return v.path }

func (v *Vacancy) dir() *Dir { return &Dir{path: v.path} }

// post creates the directory and writes waitingFile, which becomes visible only when it is complete and locked.
func (v *Vacancy) post() error {
	d := v.dir()
	if _, taken := Waiting(v.path); taken {
		return fmt.Errorf("data directory %s %w, which is waiting for data", v.path, errInUse)
	}

	if err := os.MkdirAll(v.path, 0o700); err != nil {
		return err
	}

	f, err := os.OpenFile(d.file(newWaitingFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}

	_, err = f.Write(append([]byte{byte(v.state)}, v.settings...))
	if err = errors.Join(err, unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)); err == nil {
		err = os.Rename(f.Name(), d.file(waitingFile))
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}

	if v.note != nil {
		_ = v.note.Close() // Nobody can reach that file.
	}
	v.note = f
	return nil
}

// Poll reports whether the directory has received data. An error means that it has been changed in another way. The
// server must not continue by itself then, because a program may be in the middle of copying files.
func (v *Vacancy) Poll() (filled bool, err error) {
	d := v.dir()
	if d.has(identityFile) {
		if !d.has(originalFile) { // Without this file, a half-finished copy could pass for the original.
			return false, errors.New("another program has put data into it")
		}
		defer d.close()
		return !errors.Is(d.takeLock(), errInUse), nil // Open reports any other error.
	}

	if err := d.inspect(); err != nil {
		return false, err
	}
	if leadsTo(d.file(waitingFile), v.note) != nil { // The directory has been removed, or a volume has been mounted.
		return false, v.post()
	}

	return false, nil
}

// errFilled means that another process has written data since the last call of Poll.
var errFilled = errors.New("the data directory is no longer empty")

// lock locks the directory, unless it has received data or is receiving some.
func (v *Vacancy) lock() (*Dir, error) {
	d := v.dir()
	err := d.takeLock()
	if err == nil && d.has(identityFile) {
		err = errFilled
	}
	if err == nil {
		err = d.inspect()
	}
	if err != nil {
		d.close()
		return nil, err
	}

	return d, nil
}

// Join calls request while the directory is locked and still empty. If request succeeds, Join returns the new store,
// which has kept that lock. A cluster thus never gains a member whose directory a command has filled with other data.
// The error of request is returned as rejection, as is the failure to lock the directory. The other error is final.
func (v *Vacancy) Join(c Config, request func() error) (s *Store, rejection, err error) {
	d, rejection := v.lock()
	if rejection != nil {
		return nil, rejection, nil
	}
	if rejection = request(); rejection == nil {
		rejection = d.checkStillEmpty()
	}
	if rejection != nil {
		d.close()
		return nil, rejection, nil
	}
	if err := d.begin(c.Node); err != nil {
		d.close()
		return nil, nil, withPermissionAdvice(err)
	}

	s, err = d.open(c)
	return s, nil, err
}

// ClaimPath is like Dir.ClaimPath.
func (v *Vacancy) ClaimPath() string { return v.dir().ClaimPath() }

// Claim records the member of a cluster that has called this node, unless by is empty or a caller is recorded already.
// It returns the recorded caller, or "". The record keeps seqd init from creating a cluster in the directory.
func (v *Vacancy) Claim(by string) (string, error) {
	if recorded, claimed := v.dir().ReadClaim(); claimed || by == "" {
		return recorded, nil
	}

	d, err := v.lock()
	if errors.Is(err, errInUse) || errors.Is(err, errFilled) {
		return by, nil // The new data decides whether the node yields. Otherwise the member calls again.
	}
	if err != nil {
		return by, err
	}
	defer d.close()

	return by, d.writeNote(claimFile, by)
}

// Close ends the wait.
func (v *Vacancy) Close() {
	if path := v.dir().file(waitingFile); leadsTo(path, v.note) == nil {
		_ = os.Remove(path) // A file that is not locked has no effect.
	}
	_ = v.note.Close()
}
