package main

import (
	"strings"
	"testing"
)

func TestTrialInstructionsQuoteProgram(t *testing.T) {
	for self, want := range map[string]string{
		"/usr/bin/seqd":     "  /usr/bin/seqd cluster status",
		"/my projects/seqd": "  '/my projects/seqd' cluster status",
	} {
		if got := trialInstructions(t.Context(), self, "", 5433, ""); !strings.Contains(got, want) {
			t.Errorf("got %q, want it to contain %q", got, want)
		}
	}
}
