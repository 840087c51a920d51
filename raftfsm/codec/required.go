package codec

import "seqd/engine"

// Extensions, worker IDs and audit records are stored as security labels, which every release can decode. However,
// a release that predates one of these features does not know that it must hide the feature's labels. It would
// expose them, including role names and client addresses, in pg_seclabel and in dumps. Each constant is the lowest
// cluster format that guarantees that all nodes hide the labels of that feature.
const (
	extensionsFormat = 4
	workerIDsFormat  = 4
	auditFormat      = 5
)

// RequiredFormat returns the log format that the cluster must have reached before an entry may be proposed. It can
// be newer than the format in which the entry is encoded (FormatOf), because old releases must not see certain
// internal security labels. Entries that only maintain or remove an existing extension, worker ID or audit trail do
// not need the newer format.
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

// formatOfLabel returns the cluster format that is required to write an internal security label, such as a worker
// ID. It returns 0 for any other write.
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
