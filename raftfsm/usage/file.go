package usage

import (
	"bytes"
	"container/list"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"time"

	"seqd/protocol/oneproc"
)

// FileName is the name of the statistics file in the data directory. Deleting the file resets the statistics. It
// also loses any allocation audit records that the node could not get into the Raft log before it stopped.
const FileName = "usage"

// fileFormat is the format version of the statistics file. A file that cannot be read is ignored.
const fileFormat = 1

// file tracks where and when the statistics were last saved to disk.
type file struct {
	path  string        // empty if the table is not saved
	saved uint64        // value of the table's change counter at the last save
	delay time.Duration // minimum delay between the last save and the next
	at    time.Time     // time of the last save
	open  *os.File
	size  int // length of the last save in bytes
	// writing receives the result of a write that is still running, and is nil if there is none. That write owns the
	// field open.
	writing chan error
}

// writeTimeout limits how long a hung disk can delay a save, and with it the reports to the leader and the shutdown.
var writeTimeout = 5 * time.Second

var errWriteHangs = errors.New("a write to the statistics file has not finished")

// write overwrites the file. After writeTimeout, it returns errWriteHangs and lets the write continue.
func (f *file) write(data []byte) error {
	result := make(chan error, 1)
	f.writing = result

	go func() {
		var err error
		if f.open == nil {
			f.open, err = os.OpenFile(f.path, os.O_WRONLY|os.O_CREATE, 0o600)
		}
		if err == nil {
			_, err = f.open.WriteAt(data, 0)
		}
		result <- err
	}()

	select {
	case err := <-result:
		f.writing = nil
		return err
	case <-time.After(writeTimeout):
		return errWriteHangs
	}
}

// hangs reports whether an earlier write is still running.
func (f *file) hangs() bool {
	select {
	case <-f.writing:
		f.writing = nil
	default:
	}
	return f.writing != nil
}

// saveDelayFactor limits the time spent on saving statistics to about 1%. If a save takes time t, the next one is
// delayed by saveDelayFactor × t.
const saveDelayFactor = 100

// content is the JSON body of the statistics file. It follows a header line with the format version, length and
// checksum.
type content struct {
	Cluster  string
	Rows     []*row  `json:",omitempty"`
	Queued   []Taken `json:",omitempty"` // allocation audit records that are not yet in the Raft log
	Deferred []Skip  `json:",omitempty"`
}

// Open loads the statistics file at the given path, if the file is valid. Later calls to Save write to the same
// path. Open must be called before any other method.
func (t *Table) Open(path string) {
	t.file.path = path
	all, err := os.ReadFile(path)
	if err != nil {
		return
	}

	head, body, _ := bytes.Cut(all, []byte("\n"))
	var format, size int
	var sum uint32
	n, _ := fmt.Sscanf(string(head), headLine, &format, &size, &sum)
	if n != 3 || format != fileFormat || size < 0 || size > len(body) {
		return
	}

	c := content{}
	body = body[:size]
	if crc32.ChecksumIEEE(body) != sum || json.Unmarshal(body, &c) != nil {
		return
	}

	t.cluster = c.Cluster
	t.deferred = c.Deferred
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

const (
	headLine = "seqd usage %d %d %d"
	maxHead  = 64 // Save leaves this many bytes for the header, so that one write suffices without a copy of the body.
)

// Save writes the statistics file if the table has changed. Saves are rate limited, unless the argument is true.
//
// The file is overwritten in place, without fsync. It needs to survive a process crash but not a machine crash, and
// saving must not slow down writes to the Raft log.
func (t *Table) Save(now bool) error {
	f := &t.file
	begun := time.Now()
	if f.path == "" || (!now && begun.Sub(f.at) < f.delay) {
		return nil
	}
	if f.hangs() {
		return errWriteHangs
	}

	t.mu.Lock()
	if t.serial == f.saved {
		t.mu.Unlock()
		return nil
	}

	c := content{Cluster: t.cluster, Queued: slices.Clone(t.outbox.list), Deferred: t.deferred}
	rows := make([]*list.Element, 0, len(t.rows))
	for e := t.order.Back(); e != nil; e = e.Prev() {
		rows = append(rows, e)
	}

	serial := t.serial
	t.mu.Unlock()

	var work *oneproc.Background
	if !now {
		work = &oneproc.Background{}
	}

	var r row
	body := bytes.NewBuffer(make([]byte, maxHead, maxHead+f.size+f.size/8))
	err := marshal(body, c, len(rows), func(i int) *row { // A row that has changed since is saved again next time.
		t.mu.Lock()
		defer t.mu.Unlock()
		r = *rows[i].Value.(*row)
		return &r
	}, work)
	if err != nil {
		return err
	}

	all := body.Bytes()
	head := fmt.Appendf(nil, headLine+"\n", fileFormat, len(all)-maxHead, crc32.ChecksumIEEE(all[maxHead:]))
	all = all[maxHead-len(head):]
	copy(all, head)

	err = f.write(all)
	if err == nil {
		f.saved = serial
	}

	f.at, f.size = time.Now(), body.Len()
	f.delay = saveDelayFactor * (f.at.Sub(begun) - work.Slept())
	return err
}

// Close saves any changes and closes the statistics file.
func (t *Table) Close() error {
	err := t.Save(true)
	if !t.file.hangs() && t.file.open != nil {
		err = errors.Join(err, t.file.open.Close())
	}
	return err
}
