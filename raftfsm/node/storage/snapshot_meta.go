package storage

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
)

// hashicorp/raft checksums a snapshot's contents but not its metadata, which includes the cluster membership. seqd
// stores a checksum of the metadata in metaSumFile, in the snapshot's directory. Older releases neither write nor
// read that file.
const (
	metaSumFile = "label.crc32c"
	stateFile   = "state.bin" // The file in which raft stores a snapshot's contents.
	metaFile    = "meta.json" // The file in which it stores the metadata.
	tmpSuffix   = ".tmp"      // Suffix of a snapshot directory that is still being written.
)

// metaSum returns the checksum of the snapshot metadata fields that raft uses.
func metaSum(version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64) string {
	var b []byte
	for _, x := range []uint64{uint64(version), index, term, membersIndex} {
		b = binary.BigEndian.AppendUint64(b, x)
	}
	b = append(b, raft.EncodeConfiguration(members)...)

	sum := crc32.Checksum(b, castagnoli)
	return hex.EncodeToString(binary.BigEndian.AppendUint32(nil, sum))
}

// writeMetaSum writes the metadata checksum of the snapshot that is being created in dir.
func writeMetaSum(dir, sum string) error {
	f, err := os.OpenFile(filepath.Join(dir, metaSumFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, sum)
	return errors.Join(err, f.Sync(), f.Close())
}

// checkMeta verifies a snapshot's size and, if it has a checksum file, its metadata.
func checkMeta(dir string, m *raft.SnapshotMeta) error {
	state, err := os.Stat(filepath.Join(dir, stateFile))
	if err != nil {
		return err
	}
	if state.Size() != m.Size {
		return fmt.Errorf("%w: the snapshot's metadata specifies %d bytes, but the snapshot has %d",
			errDamagedFile, m.Size, state.Size())
	}

	sum, err := os.ReadFile(filepath.Join(dir, metaSumFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	want := metaSum(m.Version, m.Index, m.Term, m.Configuration, m.ConfigurationIndex)
	if strings.TrimSpace(string(sum)) != want {
		return fmt.Errorf("%w: the snapshot's metadata does not match its checksum", errDamagedFile)
	}

	return nil
}
