package config

import (
	"regexp"
	"strings"
	"testing"
)

const syncLine = "sync --from a --to b"

func TestIgnoredRestrictionIsAnError(t *testing.T) {
	rights := variableOf("rights") + "=app"
	hint := regexp.MustCompile(`pass (--[a-z-]+) or set (\w+),`)

	for _, c := range []struct{ setting, line, flag, value string }{
		{"SEQD_DRY_RUN=on", syncLine, "--dry-run", "on"},
		{"SEQD_DRY_RUN=please", syncLine, "--dry-run", "on"},
		{"SEQD_DRY_RUN=1", "restore f", "--dry-run", "1"},
		{"SEQD_DRY_RUN='true'", "cluster recover --yes", "--dry-run", "true"},
		{"SEQD_DRY_RUN=on", "advance f --resume", "--dry-run", "on"},
		{"SEQD_CHECK=on", "advance f", "--check", "on"},
		{"check: true", "advance f", "--check", "on"},
		{"SEQD_GAPS=keep", "advance f", "--gaps", "keep"},
		{"SEQD_ONLY=a", syncLine, "--only", "a"},
		{"SEQD_ONLY=false", syncLine, "--only", "false"},
		{"SEQD_ONLY=a", "return --to b", "--only", "a"},
		{"SEQD_EXCEPT=a", syncLine + " --only b", "--except", "a"},
		{"SEQD_MERGE=d", "cluster recover --yes", "--merge", "d"},
		{"SEQD_SKIP=behind", "doctor --fix --yes", "--skip", "behind"},
		{"skip: [behind, denied]", "doctor --fix", "--skip", "behind,denied"},
		{rights, syncLine, "--print-grants", "app"},
		{rights, "return --to b", "--print-grants", "app"},
		{rights, "doctor", "--print-grants", "app"},
	} {
		t.Run(c.setting+" "+c.line, func(t *testing.T) {
			args := withSetting(t, c.setting, c.line, 0o600)
			_, _, err := parse(t, args...)
			if err == nil {
				t.Fatal("the setting was ignored")
			}

			name := c.setting[:strings.IndexAny(c.setting, "=:")]
			advice := hint.FindStringSubmatch(err.Error())
			if advice == nil || advice[1] != c.flag || !strings.Contains(err.Error(), " "+name) {
				t.Fatalf("got the error %v, want it to name %s and %s", err, name, c.flag)
			}

			if _, _, err := parse(t, append(args, c.flag+"="+c.value)...); err != nil {
				t.Errorf("with the flag: %v", err)
			}

			t.Setenv(advice[2], c.value)
			if _, _, err := parse(t, args...); err != nil {
				t.Errorf("with %s: %v", advice[2], err)
			}
		})
	}
}

func TestReturnHasNoDryRun(t *testing.T) {
	_, _, err := parse(t, withSetting(t, "SEQD_DRY_RUN=on", "return --to b", 0o600)...)
	if err == nil || !strings.Contains(err.Error(), "remove the variable SEQD_DRY_RUN") {
		t.Errorf("got %v, want an error about the variable", err)
	}
}

func TestHarmlessSettingIsNoError(t *testing.T) {
	for _, c := range []struct{ setting, line string }{
		// The value asks for nothing.
		{"SEQD_DRY_RUN=false", syncLine},
		{"SEQD_DRY_RUN=false", "return --to b"},
		{`SEQD_DRY_RUN="0"`, "restore f"},
		{"SEQD_ONLY= ", syncLine},
		{"check: false", "advance f"},
		{"check:", "advance f"},
		{"skip: []", "doctor --fix"},
		{"SEQD_GAPS=fill", "advance f"},

		// The command line decides.
		{"SEQD_DRY_RUN=on", syncLine + " --dry-run=false"},
		{"check: true", "advance f --check=false"},

		// The command changes nothing.
		{"SEQD_DRY_RUN=on", syncLine + " --check"},
		{"SEQD_CHECK=on", "advance f --dry-run"},
		{"SEQD_DRY_RUN=on", "advance --draft a"},
		{"SEQD_DRY_RUN=on", "cluster recover"},
		{"SEQD_ONLY=a", "return --to b --print-grants app"},
		{"SEQD_SKIP=behind", "doctor"},

		// The command reads the setting.
		{"SEQD_CHECK=on", syncLine},
		{"skip: 5000", "restore f"},

		// Without the setting, the command does less.
		{"SEQD_YES=on", "doctor --fix"},
		{"SEQD_RESUME=on", "advance f"},

		// The setting is meant for another command, or for the server.
		{"SEQD_SKIP=5000", "doctor --fix --yes"},
		{"SEQD_MAX_GAP=50000", "advance f"},
		{"margin: 10", "advance f --resume"},
		{"SEQD_TO=c", syncLine},
		{"SEQD_CHECK=on", "restore f"},
		{"SEQD_ARCHIVE=postgres://db/archive", "backup f"},
		{"archive: postgres://db/archive", "restore f"},
		{"SEQD_DATABASE=ids", "run"},
		{"SEQD_DRY_RUN=on", "serve"},
	} {
		t.Run(c.setting+" "+c.line, func(t *testing.T) {
			if _, _, err := parse(t, withSetting(t, c.setting, c.line, 0o600)...); err != nil {
				t.Error(err)
			}
		})
	}
}
