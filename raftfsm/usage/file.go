package usage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"time"
)

// FileName is the name of the file in the data directory. Deleting it resets the statistics, and loses
// the audit records that the node could not deliver before it stopped.
const FileName = "usage"

// fileFormat is the version of the file. One that can't be read is as good as none.
const fileFormat = 1

// file is where the table is written.
type file struct {
	path  string        // "": nowhere
	saved uint64        // Table.serial when it was written last
	rest  time.Duration // how long to wait before the next time
	at    time.Time     // when it was written last
	open  *os.File
}

// restFor bounds the share of time that writing takes, to 1 in restFor.
const restFor = 100

// content is what is in the file, behind a line with the format and a checksum.
type content struct {
	Cluster  string
	Rows     []*row
	Queued   []Taken `json:",omitempty"` // the outbox
	Deferred []Skip  `json:",omitempty"`
}

// Open reads the file, and has Save write it. Call it before anything else.
func (t *Table) Open(path string) {
	t.file.path = path
	all, err := os.ReadFile(path)
	if err != nil {
		return
	}
	head, body, _ := bytes.Cut(all, []byte("\n"))
	var format, size int
	var sum uint32
	if n, _ := fmt.Sscanf(string(head), headLine, &format, &size, &sum); n != 3 || format != fileFormat || size < 0 || size > len(body) {
		return
	}
	c := content{}
	if body = body[:size]; crc32.ChecksumIEEE(body) != sum || json.Unmarshal(body, &c) != nil {
		return
	}
	t.cluster, t.deferred = c.Cluster, c.Deferred
	t.queue(c.Queued...)
	for _, r := range c.Rows {
		if r == nil {
			continue
		}
		r.stored = true
		t.put(r)
	}
	t.file.saved = t.serial
}

const headLine = "seqd usage %d %d %d"

// Save writes the file if something has changed. It is written in place, without a wait for the disk: it
// has to outlive the process, not the machine, and must not slow the log down. now says not to wait until
// the next time is due.
func (t *Table) Save(now bool) error {
	f := &t.file
	begun := time.Now()
	if f.path == "" || !now && begun.Sub(f.at) < f.rest {
		return nil
	}
	t.mu.Lock()
	if t.serial == f.saved {
		t.mu.Unlock()
		return nil
	}
	c := content{Cluster: t.cluster, Queued: slices.Clone(t.outbox.list), Deferred: t.deferred}
	for e := t.order.Back(); e != nil; e = e.Prev() {
		r := *e.Value.(*row)
		c.Rows = append(c.Rows, &r)
	}
	serial := t.serial
	t.mu.Unlock()
	body, err := json.Marshal(c)
	if err != nil {
		return err
	}
	all := append(fmt.Appendf(nil, headLine+"\n", fileFormat, len(body), crc32.ChecksumIEEE(body)), body...)
	if f.open == nil {
		if f.open, err = os.OpenFile(f.path, os.O_WRONLY|os.O_CREATE, 0o600); err != nil {
			return err
		}
	}
	_, err = f.open.WriteAt(all, 0)
	f.saved, f.at = serial, time.Now()
	f.rest = restFor * f.at.Sub(begun)
	return err
}

// Close writes what has changed, and closes the file.
func (t *Table) Close() error {
	err := t.Save(true)
	if t.file.open != nil {
		err = errors.Join(err, t.file.open.Close())
	}
	return err
}
