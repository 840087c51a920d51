package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	bolterrors "go.etcd.io/bbolt/errors"

	"seqd/raftfsm/codec"
)

// Errors advise replacing the node only if its data is corrupt.
func TestAdvice(t *testing.T) {
	for _, x := range []struct {
		err    error
		advice string
	}{
		{errDamagedFile, "remove it from the cluster"},
		{fmt.Errorf("log entry 7: %w", codec.ErrDamaged), "remove it from the cluster"},
		{errors.New("CRC mismatch"), "remove it from the cluster"},
		{&fs.PathError{Op: "open", Path: "raft.db", Err: syscall.EACCES},
			"must be owned by the user that seqd runs as ("},
		{fmt.Errorf("permissions test failed: %v", &fs.PathError{Op: "open", Path: "permTest", Err: syscall.EROFS}),
			"must be owned by the user that seqd runs as ("},
		{fmt.Errorf("%w: page 3 cannot be read: %w", errDamagedFile, syscall.EIO), "fix the operating system error"},
		{fmt.Errorf("permissions test failed: %v", &fs.PathError{Op: "open", Path: "permTest", Err: syscall.ENOSPC}),
			"free some space"},
		{bolterrors.ErrTimeout, "stop the other process"},
		{&codec.VersionError{What: "log entry", Have: 9, Know: 2}, "run the version of seqd that wrote it"},
		{fmt.Errorf("%w: unknown type", errNewer), "run the version of seqd that wrote it"},
		{fmt.Errorf("%w: b, not a", errOtherCluster), "put each file back"},
	} {
		got := unusableFile("raft.db", x.err).Error()
		if !strings.Contains(got, x.advice) ||
			strings.Count(got, "remove it from the cluster") != strings.Count(x.advice, "remove it from the cluster") {
			t.Errorf("%v: %s", x.err, got)
		}
	}
}
