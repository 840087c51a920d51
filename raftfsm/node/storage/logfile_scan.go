package storage

import (
	"bytes"
	"encoding/binary"
	"time"

	msgpack "github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"seqd/raftfsm/internal/seams"
)

// scannedLog is a read-only log file from which one goroutine reads many entries. raft-boltdb begins a transaction and
// builds a decoder for each entry, which costs far more than checking a small one. A scannedLog reuses both.
type scannedLog struct {
	seams.Log
	entries *bbolt.Bucket
	record  bytes.Reader
	decoder *msgpack.Decoder
}

// scanLog calls scan with a scannedLog for the log file, which must already be open read-only as file.
func (d *Dir) scanLog(file seams.Log, scan func(seams.Log) error) error {
	db, err := bbolt.Open(d.file(logFile), 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return err
	}
	defer db.Close()

	return db.View(func(tx *bbolt.Tx) error {
		s := &scannedLog{Log: file, entries: tx.Bucket([]byte("logs"))}
		s.decoder = msgpack.NewDecoder(&s.record, &msgpack.MsgpackHandle{})
		return scan(s)
	})
}

// GetLog implements raft.LogStore. The entry shares no memory with the file.
func (s *scannedLog) GetLog(index uint64, l *raft.Log) error {
	record := s.entries.Get(binary.BigEndian.AppendUint64(nil, index))
	if record == nil {
		return raft.ErrLogNotFound
	}

	s.record.Reset(record)
	s.decoder.Reset(&s.record)
	return s.decoder.Decode(l)
}
