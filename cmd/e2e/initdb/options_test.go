package initdb

import (
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/seqdserver"
)

// TestScriptsObeySkipSetting follows the hint that says how to turn seqd.skip_unsupported on.
func TestScriptsObeySkipSetting(t *testing.T) {
	t.Parallel()

	scripts := files(t, map[string]string{"1.sql": `SET client_min_messages = error; RESET ALL;
		\connect template1
		DO $$BEGIN RAISE 'stop' USING HINT = 'it is ' || current_setting('seqd.skip_unsupported'); END$$;`})

	for _, c := range []struct{ options, want string }{
		{"", "HINT: it is off"},
		{"-c seqd.skip_unsupported=on", "HINT: it is on"},
		{"-c role=later --seqd.skip-unsupported=on", "HINT: it is on"}, // Other settings are for clients.
		{"-e", "HINT: it is off"},
		{"seqd.skip_unsupported=on", "PGOPTIONS is invalid"},
	} {
		for command, status := range map[string]int{
			"--ephemeral --listen=127.0.0.1:0 --cluster-listen=off": 1,
			"init --config=/dev/null --data-dir=data":               1,
			"run -- true": 125,
		} {
			cmd := seqdserver.Cmd(t.Context(), strings.Fields(command)...)
			cmd.Dir = t.TempDir()
			cmd.Env = append(cmd.Env, "PGOPTIONS="+c.options, "SEQD_INIT="+scripts, "SEQD_RUN_INIT="+scripts)
			launch(t, cmd, "").exits(status, c.want)
		}
	}
}
