package session_test

import (
	"testing"

	"seqd/cmd/e2e/harness/inprocess"
)

func TestScenarios(t *testing.T) { inprocess.RunScenarios(t, ".") }
