package peer

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
)

func TestAdmit(t *testing.T) {
	member := Identity{ClusterID: "c", NodeID: "a"}
	for _, c := range []struct {
		name       string
		own, other Identity
		refusal    map[StreamType]string // Expected substring of the reason, by stream. Other streams are admitted.
	}{
		{"two members", member, Identity{"c", "b"}, nil},
		{"another cluster", member, Identity{"d", "b"}, map[StreamType]string{
			StreamRaft: `cluster "d"`, StreamRPC: `cluster "d"`, StreamAdmin: `cluster "d"`}},
		{"joining", member, Identity{"", "b"}, map[StreamType]string{
			StreamRaft: "members", StreamRPC: "members"}},
		{"being joined", Identity{"", "b"}, member, map[StreamType]string{
			StreamRaft: "members", StreamRPC: "members"}},
		{"two without a cluster", Identity{"", "a"}, Identity{"", "b"}, map[StreamType]string{
			StreamRaft: "members", StreamRPC: "members"}},
		{"a tool", member, Identity{"", ""}, map[StreamType]string{
			StreamRaft: "members", StreamRPC: "members"}},
		{"a member without a name", member, Identity{"c", ""}, map[StreamType]string{
			StreamRaft: "node ID", StreamRPC: "node ID"}},
		{"itself", member, member, map[StreamType]string{StreamRaft: "copied"}},
	} {
		for _, s := range []StreamType{StreamRaft, StreamRPC, StreamAdmin} {
			err := admit(s, c.own, c.other)
			want, refused := c.refusal[s]
			var no *Refused
			switch {
			case !refused && err != nil:
				t.Errorf("%s, %s: %v", c.name, s, err)
			case refused && (!errors.As(err, &no) || !strings.Contains(no.Reason, want)):
				t.Errorf("%s, %s: got %v, want a refusal with %q", c.name, s, err, want)
			}
		}
	}
}

func TestInvalidPrefaceIsRejected(t *testing.T) {
	good, err := appendPreface(nil, StreamRPC, node("a"))
	if err != nil {
		t.Fatal(err)
	}

	with := func(at int, b byte) []byte {
		p := bytes.Clone(good)
		p[at] = b
		return p
	}
	for _, c := range []struct {
		name    string
		preface []byte
		want    string
	}{
		{"HTTP", []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), errNotSeqd.Error()},
		{"PostgreSQL", []byte("\x00\x00\x00\x08\x04\xd2\x16\x2f\x00\x00\x00\x00"), errNotSeqd.Error()},
		{"another protocol", with(len(magic), 2), "version 1 of the cluster protocol"},
		{"stream 0", with(len(magic)+1, 0), "unknown stream type 0"},
		{"stream 4", with(len(magic)+1, 4), "unknown stream type 4"},
		{"nothing", nil, io.EOF.Error()},
		{"cut short", good[:len(good)-1], io.ErrUnexpectedEOF.Error()},
	} {
		_, _, err := readPreface(bytes.NewReader(c.preface))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}

	for _, id := range []Identity{{ClusterID: strings.Repeat("x", 256)}, {NodeID: strings.Repeat("x", 256)}} {
		if _, err := appendPreface(nil, StreamRPC, id); err == nil {
			t.Errorf("%.40v...: written", id)
		}
	}
}

// TestPrefaceVersion checks that the preface has a version that older releases accept.
func TestPrefaceVersion(t *testing.T) {
	p, err := appendPreface(nil, StreamRaft, node("a"))
	if err != nil || !bytes.Equal(p[prefaceHead:prefaceHead+2], []byte{0, 3}) {
		t.Errorf("%x, %v", p, err)
	}
}

func TestAnswers(t *testing.T) {
	ok, err := appendOK(nil, node("a"))
	if err != nil {
		t.Fatal(err)
	}
	if id, err := readAnswer(bytes.NewReader(ok)); id != node("a") || err != nil {
		t.Error(id, err)
	}

	long := strings.Repeat("x", 2*refusalMax)
	var no *Refused
	_, err = readAnswer(bytes.NewReader(appendRefusal(nil, long)))
	if !errors.As(err, &no) || no.Reason != long[:refusalMax] {
		t.Error(err)
	}

	// A refusal from a future protocol version is also understood.
	later := appendRefusal(nil, "too old")
	later[0] = 200
	if _, err := readAnswer(bytes.NewReader(later)); !errors.As(err, &no) || no.Reason != "too old" {
		t.Error(err)
	}

	for _, b := range []string{"", "\x01", "HTTP/1.1 400 Bad Request\r\n", "\x02\x00\x00\x01\x00\x00"} {
		if _, err := readAnswer(strings.NewReader(b)); err == nil || errors.As(err, &no) {
			t.Errorf("%q: %v", b, err)
		}
	}
}

func FuzzPreface(f *testing.F) {
	for _, s := range []StreamType{StreamRaft, StreamRPC, StreamAdmin} {
		p, err := appendPreface(nil, s, node("some node"))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(p)
	}

	f.Add([]byte(magic))
	f.Add(appendRefusal(nil, "no"))

	f.Fuzz(func(t *testing.T, data []byte) {
		r := bytes.NewReader(data)
		if s, id, err := readPreface(r); err == nil {
			again, err := appendPreface(nil, s, id)
			if err != nil || !equalButVersion(again, data[:len(data)-r.Len()], prefaceHead) {
				t.Errorf("%q reads as %v %+v, which writes as %q (%v)", data, s, id, again, err)
			}
		}

		r = bytes.NewReader(data)
		if id, err := readAnswer(r); err == nil {
			again, err := appendOK(nil, id)
			if err != nil || !equalButVersion(again, data[:len(data)-r.Len()], 2) {
				t.Errorf("%q reads as %+v, which writes as %q (%v)", data, id, again, err)
			}
		}
	})
}

// equalButVersion compares two messages, ignoring the version field at offset at, which is written but never read.
func equalButVersion(a, b []byte, at int) bool {
	return bytes.Equal(a[:at], b[:at]) && bytes.Equal(a[at+2:], b[at+2:])
}
