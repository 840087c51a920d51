package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// A recovery builds the new files in a subdirectory and then renames them into place, the identity file last. It keeps
// the old files. If a crash interrupts the renames, the data directory has no identity file, and the server
// refuses to start. Running the recovery again completes the renames.

// rename is a variable so that tests can interrupt a recovery.
var rename = os.Rename

// Replace makes the node the only member of a new cluster, which has the given identity and state.
func (s *Stopped) Replace(id Identity, seed Seed) error {
	id.Superseded = s.dir.Superseded()
	if !s.dir.HoldEnded() {
		id.Replaces = s.Identity.Replaces
	}
	id.markRestored(seed)
	inner := &Dir{path: s.dir.file(recoveredDir), identity: id, fresh: true}
	if err := os.RemoveAll(inner.path); err != nil {
		return err
	}
	if err := os.Mkdir(inner.path, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(inner.file(initFile), nil, 0o600); err != nil {
		return err
	}

	err := inner.writeSeed(seed)
	if err == nil {
		err = inner.finish(false)
	}
	if err == nil {
		err = syncDir(s.dir.path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("recovery failed, and nothing was changed: %w", err), os.RemoveAll(inner.path))
	}
	if err := swapInRecovered(s.dir.path, id.Cluster); err != nil {
		return fmt.Errorf("recovery is incomplete and must be run again: %w", err)
	}

	return nil
}

// RecoveryInterrupted reports whether a recovery was interrupted after it had moved the old identity file away.
// OpenStopped completes such a recovery.
func RecoveryInterrupted(path string) bool {
	_, oldErr := os.Stat(filepath.Join(path, identityFile))
	_, newErr := os.Stat(filepath.Join(path, recoveredDir, identityFile))
	return oldErr != nil && newErr == nil
}

// finishRecovery completes an interrupted recovery, if there is one.
func finishRecovery(path string) error {
	if !RecoveryInterrupted(path) {
		return nil
	}

	b, err := os.ReadFile(filepath.Join(path, recoveredDir, identityFile))
	if err != nil {
		return err
	}

	var id Identity
	if err := json.Unmarshal(b, &id); err != nil {
		return fmt.Errorf("%s is damaged: %w", filepath.Join(path, recoveredDir, identityFile), err)
	}

	d := &Dir{path: path}
	if err := d.takeLock(); err != nil {
		return err
	}
	defer d.close()

	return swapInRecovered(path, id.Cluster)
}

// swapInRecovered moves the old files aside and the recovered files into their place. It is safe to run again after
// an interruption. Files whose recovered version is already in place are skipped.
func swapInRecovered(path, newCluster string) error {
	from := filepath.Join(path, recoveredDir)
	old := filepath.Join(path, beforeRecovery(newCluster))
	if err := os.MkdirAll(old, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(old, supersededFile), []byte(newCluster+"\n"), 0o600); err != nil {
		return err
	}

	// The identity file is moved away first and installed last, so it is absent during the whole swap. A node refuses
	// to start without that file, and thus never runs on a mix of old and new files.
	files := append([]dataFile{{name: identityFile}}, raftFiles...)
	for _, f := range files {
		if _, err := os.Stat(filepath.Join(from, f.name)); err != nil && !f.optional {
			continue
		}
		if err := move(path, old, f.name); err != nil {
			return err
		}
	}

	for _, f := range slices.Backward(files) {
		if err := move(from, path, f.name); err != nil {
			return err
		}
	}

	return os.RemoveAll(from)
}

// move durably moves a file to another directory. It does nothing if the file does not exist.
func move(from, to, name string) error {
	err := rename(filepath.Join(from, name), filepath.Join(to, name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return errors.Join(err, syncDir(to), syncDir(from))
}
