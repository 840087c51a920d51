package peer

import (
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"strings"

	"seqd/protocol/sqlstate"
)

// A node has a name and an ID. Users see the name, which --node-id sets. Raft, the replicated state and the requests
// between nodes use the ID, which belongs to one data directory. A node that joins a cluster therefore appends a random
// suffix to its name. For any other node, and for a generated name, the ID is the name.
//
// The suffix is "~", 12 random hexadecimal digits and 4 check digits. A name may contain "~" too, and the check digits
// keep a part of it from being taken for a suffix.
const (
	suffixRandom = 12
	suffixLen    = 1 + suffixRandom + 4
)

// NewID returns an ID with the given name that no other data directory has. The ID has the same Slot as the name.
func NewID(name string) string {
	name = NameOf(name)
	for {
		var random [suffixRandom / 2]byte
		_, _ = rand.Read(random[:]) // It never fails.
		id := name + suffixFor(fmt.Sprintf("%x", random))
		if Slot(id) == Slot(name) {
			return id
		}
	}
}

// Slot returns the hash of a node's ID that is part of its sessions' process IDs. All releases must agree on it. Names
// that differ in only one byte, such as those of a StatefulSet's pods, have different slots.
func Slot(id string) uint8 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(id)) // It never fails.
	return uint8(h.Sum32())
}

// suffixFor returns the suffix with the given random digits and their check digits.
func suffixFor(random string) string {
	return fmt.Sprintf("~%s%04x", random, crc32.ChecksumIEEE([]byte(random))&0xffff)
}

// startsWithSuffix reports whether s begins with a suffix that NewID can have generated.
func startsWithSuffix(s string) bool {
	if len(s) < suffixLen || s[0] != '~' {
		return false
	}

	random := s[1 : 1+suffixRandom]
	isHex := strings.Trim(random, "0123456789abcdef") == ""
	return isHex && s[:suffixLen] == suffixFor(random)
}

// NameOf returns the name of the node with the given ID.
func NameOf(id string) string {
	if end := len(id) - suffixLen; end > 0 && startsWithSuffix(id[end:]) {
		return id[:end]
	}
	return id
}

// WithNames replaces each ID in a text by its name. It is for the messages of hashicorp/raft, which another node can
// pass on.
func WithNames(text string) string {
	for i := 0; i < len(text); i++ {
		for startsWithSuffix(text[i:]) {
			text = text[:i] + text[i+suffixLen:]
		}
	}
	return text
}

// Name returns a node's name and cluster address for use in a message. It omits an unknown address. A node without a
// cluster port has its ID in place of an address.
func Name(id, addr string) string {
	if addr == "" || addr == id {
		return fmt.Sprintf("%q", NameOf(id))
	}
	return fmt.Sprintf("%q at %s", NameOf(id), addr)
}

// WrongNode describes the node that has answered in place of the wanted one, for use in a message.
func WrongNode(got, want string) string {
	if NameOf(got) == NameOf(want) {
		return fmt.Sprintf("node %q with another data directory", NameOf(got))
	}
	return fmt.Sprintf("node %q, not %q", NameOf(got), NameOf(want))
}

// Resolve returns the one of the given IDs that a user means by a name or an ID. It returns an unknown name unchanged.
// It fails if several members have the name, which can happen only if a leader of an earlier release has added them.
func Resolve(name string, ids []string) (string, error) {
	var found []string
	for _, id := range ids {
		if id == name {
			return id, nil
		}
		if NameOf(id) == name {
			found = append(found, id)
		}
	}

	switch len(found) {
	case 0:
		return name, nil
	case 1:
		return found[0], nil
	}

	return "", sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
		"the cluster has %d nodes named %q", len(found), name).
		WithHint("Specify the node by its raft_id, which seqd cluster status --json shows.")
}

// namedError is like WithNames for the error that another node has returned. It changes only a *sqlstate.Error that is
// not wrapped, and returns a copy of it.
func namedError(err error) error {
	remote, ok := errors.AsType[*sqlstate.Error](err)
	if !ok || error(remote) != err {
		return err
	}

	e := *remote
	e.Message = WithNames(e.Message)
	e.Detail = WithNames(e.Detail)
	e.Hint = WithNames(e.Hint)
	return &e
}
