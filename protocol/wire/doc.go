// Package wire implements versions 3.0 to 3.2 of PostgreSQL's frontend/backend protocol for a single connection. It
// handles message framing, the startup phase, size limits, deadlines and output buffering. It does not interpret
// SQL.
//
// The package uses pgproto3's message types but reads messages with its own code, for three reasons:
//   - Errors must match PostgreSQL's. pgproto3 does not distinguish "invalid string in message" from "insufficient
//     data left in message", or an invalid header from an invalid body.
//   - A client must not be able to exhaust memory by claiming a huge length in a header. Buffers therefore grow
//     only as bytes actually arrive.
//   - The frequent messages (Query, Parse, Bind, Describe, Execute) must be decoded without allocating.
//     pgproto3.Backend decodes only rare messages.
//
// Receive handles an invalid message as PostgreSQL does:
//   - If the header is invalid (unknown type or impossible length), the error has severity FATAL. The start of the
//     next message is unknown, so nothing more can be read.
//   - If only the body is invalid, the error is a *Malformed with severity ERROR, and the next Receive returns the
//     next message.
package wire
