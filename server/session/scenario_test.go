package session_test

import (
	"testing"

	"seqd/cmd/e2e/harness/inprocess"
	"seqd/cmd/e2e/harness/testskip"
)

func TestScenarios(t *testing.T) {
	testskip.Sequential(t)
	inprocess.RunScenarios(t, ".")
}
