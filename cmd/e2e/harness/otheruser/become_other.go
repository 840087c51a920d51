//go:build !linux

package otheruser

import (
	"testing"

	"seqd/protocol/loopback"
)

const supported = false

func become(testing.TB, loopback.User) {}

func checkRoot() error { return nil }
