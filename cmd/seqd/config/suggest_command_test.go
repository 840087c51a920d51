package config

import (
	"strings"
	"testing"
)

func TestUnknownCommand(t *testing.T) {
	for typed, want := range map[string]string{
		"status":             `"seqd cluster status"`,
		"start --data-dir d": `"seqd serve"`,
		"stop":               "SIGTERM",
		"feed --once --to d": `"seqd return --shard"`,
		"initdb":             `"seqd init"`,
		"cluster init":       `"seqd init"`,
		"helth":              `"seqd health"?`,
		"bakcup f":           `"seqd backup"?`,
		"Serve":              `"seqd serve"?`,
		"stauts":             `"seqd cluster status"?`,
		"cluster stauts":     `"seqd cluster status"?`,
		"cluster health":     `"seqd health"?`,
		"transfer n2":        `"seqd cluster transfer"?`,
	} {
		if err := UnknownCommand(strings.Fields(typed)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("seqd %s: got %v, want %s", typed, err, want)
		}
	}

	if err := UnknownCommand([]string{"frobnicate"}); err == nil || err.Error() != `unknown command "frobnicate"` {
		t.Errorf("seqd frobnicate: got %v", err)
	}

	for _, typed := range []string{
		"", "--listen x", "serve status", "cluster", "cluster --node x", "cluster remove", "backup status extra",
	} {
		if err := UnknownCommand(strings.Fields(typed)); err != nil {
			t.Errorf("seqd %s: got %v, want the parser's own error", typed, err)
		}
	}
}

func TestUsageHint(t *testing.T) {
	for args, want := range map[string]string{
		"--nonsense":             "help serve",
		"serve --nonsense":       "help serve",
		"doctor --nonsense sync": "help doctor",
		"--config f backup":      "help backup",
		"cluster join":           "help cluster join",
		"cluster nonsense":       "help cluster",
		"nonsense":               "help",
		"run --x sync":           "help run",
	} {
		if got := UsageHint(strings.Fields(args)); !strings.Contains(got, `"seqd `+want+`"`) {
			t.Errorf("seqd %s: got %s, want %q", args, got, want)
		}
	}
}
