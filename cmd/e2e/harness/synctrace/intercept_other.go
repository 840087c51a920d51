//go:build !linux

package synctrace

import (
	"errors"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

func intercept(t *testing.T, _ func() error, _ func(path string) syscall.Errno) error {
	testskip.Missing(t, testskip.Seccomp, errors.New("only Linux can intercept syncs"))
	return nil
}
