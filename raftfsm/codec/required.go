package codec

import "seqd/engine"

// Extensions, worker IDs and audit records are stored internally as security labels. Every release can decode these
// labels, but a release that predates a feature does not hide that feature's labels. It would show them in
// pg_seclabel and in dumps, exposing role names and client addresses. Each constant is the first cluster format in
// which all nodes hide the labels of one feature.
const (
	extensionsFormat = 4
	workerIDsFormat  = 4
	auditFormat      = 5
)

// RequiredFormat returns the log format that the cluster must have reached before an entry may be proposed. This is
// usually the format in which the entry is encoded (FormatOf).
//
// Extensions, audit trails and worker IDs can require a newer format. They are stored as internal security labels,
// which old releases would not hide. The newer format is needed to create an extension or an audit trail, and to
// write a worker ID lease. It is not needed to remove them.
func RequiredFormat(e Entry) uint64 {
	format := FormatOf(e)
	for _, w := range writesOf(e) {
		if put, ok := w.(*engine.Put); ok {
			format = max(format, formatOfLabel(put))
		}
	}
	return format
}

// writesOf returns the catalog writes of a commit or a chunk, and nil for any other entry.
func writesOf(e Entry) []engine.Write {
	if c, ok := e.Command.(*engine.Commit); ok {
		return c.Writes
	}
	if e.Chunk != nil {
		return e.Chunk.Writes
	}
	return nil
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
