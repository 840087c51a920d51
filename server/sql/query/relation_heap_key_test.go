package query

import (
	"testing"

	"seqd/server/sql/pgtypes"
)

// Nodes of earlier releases lock a unique key by these bytes.
func TestLockKeysKeepTheirEncoding(t *testing.T) {
	key := appendLockKey(nil, nil, pgtypes.Int4, pgtypes.NewInt(5))
	key = appendLockKey(nil, key, pgtypes.Text, pgtypes.NewText("ab"))
	key = appendLockKey(nil, key, pgtypes.Int8, pgtypes.Null())
	if want := "\x01\x80\x00\x00\x00\x00\x00\x00\x05" + "\x01\x00\x00\x00\x02ab" + "\x00"; string(key) != want {
		t.Errorf("got %q, want %q", key, want)
	}
}
