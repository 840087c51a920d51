package load

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"

	"google.golang.org/protobuf/encoding/protowire"
)

// Etcd is a workload of Put requests that return the key's previous version, which is the cheapest counter in etcd.
//
// The client implements only as much of gRPC and HTTP/2 (RFC 9113) as one small request at a time needs. It ignores the
// server's flow-control window, which such a client cannot exhaust.
type Etcd struct {
	Addr string
	Key  Argument
}

// These are the frame types and flags of HTTP/2.
const (
	dataFrame, headersFrame, resetFrame, settingsFrame = 0, 1, 3, 4
	pingFrame, goAwayFrame, windowFrame                = 6, 7, 8

	endStream, ack, endHeaders = 1, 1, 4

	frameHeader = 9 // Size in bytes.
)

// These are the headers of a request, encoded with HPACK (RFC 7541). Both start with ":method: POST" and
// ":scheme: http". The first request adds four more to the dynamic table, and later requests refer to them.
const (
	firstHeaders = "\x83\x86" + "\x44\x14/etcdserverpb.KV/Put" + "\x41\x09127.0.0.1" +
		"\x5f\x10application/grpc" + "\x40\x02te\x08trailers"
	laterHeaders = "\x83\x86" + "\xc1\xc0\xbf\xbe"
)

func (Etcd) values() int { return 1 }

func (w Etcd) dial() (net.Conn, session, error) {
	c, err := net.Dial("tcp", w.Addr)
	if err != nil {
		return nil, nil, err
	}

	hello := appendFrame([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), settingsFrame, 0, 0, nil)
	hello = appendFrame(hello, windowFrame, 0, 0, []byte{0x7f, 0, 0, 0}) // Almost 2 GiB are enough for all replies.
	if _, err := c.Write(hello); err != nil {
		return nil, nil, errors.Join(err, c.Close())
	}

	return c, &etcdSession{Etcd: w}, nil
}

func appendFrame(out []byte, kind, flags byte, stream uint32, body []byte) []byte {
	out = binary.BigEndian.AppendUint32(out, uint32(len(body))<<8|uint32(kind))
	return append(binary.BigEndian.AppendUint32(append(out, flags), stream), body...)
}

type etcdSession struct {
	Etcd
	calls     uint32 // Number of calls begun on this connection.
	answered  bool   // The call has received a response message.
	key, body []byte
}

func (s *etcdSession) begin(out []byte, c Call) []byte {
	const keyField, valueField, previousField = 1, 2, 4 // Fields of etcdserverpb.PutRequest.
	const prefix = 5                                    // gRPC's compression flag and message length.
	headers := laterHeaders
	stream := 2*s.calls + 1
	if s.calls == 0 {
		headers = firstHeaders
	}

	s.calls++
	s.answered, s.key = false, s.Key(s.key[:0], c)
	b := append(s.body[:0], make([]byte, prefix)...)
	b = protowire.AppendBytes(protowire.AppendTag(b, keyField, protowire.BytesType), s.key)
	b = protowire.AppendString(protowire.AppendTag(b, valueField, protowire.BytesType), "1")
	b = protowire.AppendVarint(protowire.AppendTag(b, previousField, protowire.VarintType), 1)
	binary.BigEndian.PutUint32(b[1:], uint32(len(b)-prefix))
	s.body = b
	out = appendFrame(out, headersFrame, endHeaders, stream, []byte(headers))

	return appendFrame(out, dataFrame, endStream, stream, b)
}

func (s *etcdSession) receive(in []byte, out *[]byte) (rest []byte, done bool, err error) {
	for len(in) >= frameHeader {
		size := frameHeader + int(binary.BigEndian.Uint32(in)>>8)
		if len(in) < size {
			break
		}

		kind := in[3]
		flags := in[4]
		body := in[frameHeader:size]
		trailers := kind == headersFrame && flags&endStream != 0
		switch {
		// A call that fails has trailers, but no response message. A reset with the code 0 follows some
		// successful calls.
		case trailers && !s.answered, kind == goAwayFrame, kind == resetFrame && string(body) != "\x00\x00\x00\x00":
			return nil, false, fmt.Errorf("etcd rejected a request with an HTTP/2 frame of type %d: %q", kind, body)
		case trailers:
			done = true
		case kind == dataFrame:
			s.answered = true
		case kind == settingsFrame && flags&ack == 0:
			*out = appendFrame(*out, settingsFrame, ack, 0, nil)
		case kind == pingFrame && flags&ack == 0:
			*out = appendFrame(*out, pingFrame, ack, 0, body)
		}

		in = in[size:]
	}

	return in, done, nil
}
