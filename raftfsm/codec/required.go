package codec

import "seqd/engine"

// Extensions, worker IDs and audit records are stored as security labels, which every release can decode. However,
// a release that predates one of these features does not hide its labels, and would expose them (including roles
// and client addresses) in pg_seclabel and in dumps. These constants are the first formats whose releases hide the
// labels.
const (
	extensionsFormat = 4
	workerIDsFormat  = 4
	auditFormat      = 5
)

// RequiredFormat returns the format that the cluster must have before an entry is proposed. It can
// be newer than FormatOf, which determines how the entry is encoded. Entries that only maintain or
// remove an existing extension, worker ID or audit trail do not need the newer format.
func RequiredFormat(e Entry) uint64 {
	var writes []engine.Write
	if c, ok := e.Command.(*engine.Commit); ok {
		writes = c.Writes
	} else if e.Chunk != nil {
		writes = e.Chunk.Writes
	}
	format := FormatOf(e)
	for _, w := range writes {
		if put, ok := w.(*engine.Put); ok {
			format = max(format, formatOfLabel(put))
		}
	}
	return format
}

// formatOfLabel returns the format that an internal label requires, or 0 for any other write.
func formatOfLabel(put *engine.Put) uint64 {
	l, ok := put.Object.(*engine.SecurityLabel)
	if !ok {
		return 0
	}
	switch id := l.WorkerID(); {
	case id != nil && id.Number != engine.LastToken:
		return workerIDsFormat
	case put.Expect == 0 && l.Extension() != nil:
		return extensionsFormat
	case put.Expect == 0 && l.Audits():
		return auditFormat
	}
	return 0
}
