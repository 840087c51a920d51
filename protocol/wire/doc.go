// Package wire implements versions 3.0 to 3.2 of PostgreSQL's frontend/backend protocol for a single connection. It
// handles message framing, the startup phase, size limits, deadlines and output buffering. It does not interpret
// SQL.
//
// The package uses pgproto3's message types but reads messages with its own code. Its errors match PostgreSQL's, its
// buffers grow only as bytes arrive, and it decodes frequent messages without allocating. See
// docs/internals/design.md.
//
// Receive handles an invalid message as PostgreSQL does:
//   - If the header is invalid (unknown type or impossible length), the error has severity FATAL. The start of the
//     next message is unknown, so nothing more can be read.
//   - If only the body is invalid, the error is a *Malformed with severity ERROR, and the next Receive returns the
//     next message.
//
// A message that exceeds Config.MaxMessageSize or the owner's memory is discarded, and the error has severity FATAL.
package wire
