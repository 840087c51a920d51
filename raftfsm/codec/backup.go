package codec

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"google.golang.org/protobuf/encoding/protowire"

	"seqd/engine"
)

// BackupVersion is the backup format version that this release writes. All earlier versions can be read too.
const BackupVersion = 1

// This declaration stops compiling when a format is added. WriteBackup must then detect the data that needs it.
const _ uint = engine.SuspensionFormat - EntryVersion

const backupMagic = "seqdback"

// maxBackupInfo is the maximum size of an encoded BackupInfo, in bytes. It limits the reader's allocation.
const maxBackupInfo = 1 << 16

// BackupInfo is the metadata of a backup.
type BackupInfo struct {
	Created uint64 // creation time, in seconds since the Unix epoch
	Node    string // the node that wrote the backup
	// Rates holds the usage rates of the sequences. It is empty in backups from release 0.3.0 and earlier.
	Rates []engine.SequenceRate
	// ExtendedValues is set if a table row has a value that requires OptionsFormat, such as a money value. This
	// package does not interpret rows, so the caller of WriteBackup must set the field. It is not stored.
	ExtendedValues bool
}

// ratesField is the protobuf field number of the sequence rates. It is in the skippable range, so older releases
// ignore it.
const ratesField = skippableField

// WriteBackup writes a backup from which a new cluster can be bootstrapped. It omits the state that is specific to
// the old cluster: the leader lease, the members, the request results and the unconfirmed changes. The format is:
//
//	magic "seqdback", format version (1 byte)
//	length (uvarint), message BackupInfo { uint64 created = 1; bytes node = 2; }
//	checksum: CRC-32C of all preceding bytes (4 bytes, little endian)
//	a snapshot, see WriteSnapshot
//
// The sequence rates may not fit in the BackupInfo message, which all releases limit to maxBackupInfo bytes. They
// are stored in the snapshot's Format record instead:
//
//	message Format { …; Rates rates = 1000; }
//	message Rates  { repeated Rate rate = 1; }
//	message Rate   { uint32 database = 1; uint32 sequence = 2; uint64 per_day = 3; uint64 burst = 4; uint64 observed = 5; }
func WriteBackup(out io.Writer, info BackupInfo, h Header, s *engine.Store, cluster *Cluster) error {
	body := appendString(appendUint(nil, 1, info.Created), 2, info.Node)
	b := append([]byte(backupMagic), BackupVersion)
	b = append(binary.AppendUvarint(b, uint64(len(body))), body...)
	if _, err := out.Write(binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))); err != nil {
		return err
	}
	c := &Cluster{Format: viewsFormat, Largest: cluster.Largest, rates: string(appendAll(nil, 1, info.Rates, appendRate))}
	// Prefer format 5 (viewsFormat), so that release 0.3.0 can verify and restore the backup. Format 6
	// (LargeFormat) is needed only for longer records, and for the options and row values of OptionsFormat. To find
	// out whether format 5 is sufficient, first write the snapshot in that format and discard the output.
	// The later formats are needed only if the catalog uses their features.
	switch {
	case usesSuspensions(s):
		c.Format = engine.SuspensionFormat
	case usesOffline(s):
		c.Format = OfflineFormat
	case usesFunctions(s):
		c.Format = FunctionsFormat
	case usesKinds(s):
		c.Format = KindsFormat
	case info.ExtendedValues || WriteSnapshot(&trialWriter{}, h, s, c) != nil:
		c.Format = LargeFormat
	}
	return WriteSnapshot(out, h, s, c)
}

// usesSuspensions reports whether a store has a suspension that an older release would ignore.
func usesSuspensions(s *engine.Store) (found bool) {
	s.Catalog().EachSuspension(func(*engine.Database, *engine.Sequence, engine.Cause) { found = true })
	return found
}

// maxTrial is the maximum size of a backup's dry run, in bytes. The dry run determines which format the backup
// needs. It must be short, because the client receives nothing until it ends.
const maxTrial = 256 << 20

// trialWriter is the output of a backup's dry run. It discards the data, and fails once more than maxTrial bytes
// have been written.
type trialWriter struct{ written int }

func (w *trialWriter) Write(b []byte) (int, error) {
	if w.written += len(b); w.written > maxTrial {
		return 0, io.ErrShortWrite
	}
	return len(b), nil
}

func appendRate(b []byte, r *engine.SequenceRate) []byte {
	b = appendUint(b, 1, uint64(r.ID.Database))
	b = appendUint(b, 2, uint64(r.ID.Sequence))
	b = appendUint(b, 3, r.PerDay)
	b = appendUint(b, 4, r.Burst)
	return appendUint(b, 5, r.Observed)
}

func decodeRate(b []byte, r *engine.SequenceRate) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &r.ID.Database)
		case 2:
			return into(x, &r.ID.Sequence)
		case 3:
			return x.uint(&r.PerDay)
		case 4:
			return x.uint(&r.Burst)
		case 5:
			return x.uint(&r.Observed)
		}
		return errUnknownField
	})
}

// encodedRates extracts the encoded sequence rates from a snapshot's Format record. It cannot use eachField, which
// skips high field numbers such as ratesField.
func encodedRates(b []byte) string {
	for {
		number, typ, n := protowire.ConsumeField(b)
		if n < 0 {
			return ""
		}
		if number == ratesField && typ == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(b)
			rates, _ := protowire.ConsumeString(b[tag:])
			return rates
		}
		b = b[n:]
	}
}

// BeginsBackup reports whether in starts with the magic bytes of a backup. It does not validate the rest.
func BeginsBackup(in io.Reader) bool {
	start := make([]byte, len(backupMagic))
	_, err := io.ReadFull(in, start)
	return err == nil && string(start) == backupMagic
}

// ReadBackup reads a backup written by WriteBackup. It returns the state only if all checksums match.
func ReadBackup(in io.Reader) (info BackupInfo, h Header, s *engine.Store, c *Cluster, err error) {
	r := bufio.NewReader(in)
	if info, err = readBackupInfo(r); err != nil {
		return info, h, nil, nil, err
	}
	if h, s, c, err = ReadSnapshot(r); err != nil {
		return info, h, nil, nil, fmt.Errorf("reading the backup: %w", err)
	}
	err = eachField([]byte(c.rates), func(x field) error {
		if x.number != 1 {
			return errUnknownField
		}
		return repeated(x, &info.Rates, decodeRate)
	})
	if err != nil {
		return info, h, nil, nil, fmt.Errorf("could not read the sequence allocation rates in the backup: %w", err)
	}
	c.rates = ""
	return info, h, s, c, nil
}

func readBackupInfo(in *bufio.Reader) (info BackupInfo, err error) {
	r := &recordReader{in: in, sum: crc32.New(castagnoli)}
	start := make([]byte, len(backupMagic)+1)
	if err := r.full(start); err != nil || string(start[:len(backupMagic)]) != backupMagic {
		return info, errors.New("not a seqd backup")
	}
	if v := start[len(backupMagic)]; v < 1 || v > BackupVersion {
		return info, &VersionError{What: "the backup", Have: int(v), Know: BackupVersion}
	}
	length, err := binary.ReadUvarint(r)
	if err != nil || length > maxBackupInfo {
		return info, ErrDamaged
	}
	body := make([]byte, length)
	if err := r.full(body); err != nil {
		return info, err
	}
	want := r.sum.Sum32()
	var sum [4]byte
	if err := r.full(sum[:]); err != nil || binary.LittleEndian.Uint32(sum[:]) != want {
		return info, ErrDamaged
	}
	return info, eachField(body, func(x field) error {
		switch x.number {
		case 1:
			return x.uint(&info.Created)
		case 2:
			return x.string(&info.Node)
		}
		return errUnknownField
	})
}
