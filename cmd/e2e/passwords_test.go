package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/proc"
)

// TestNoCommandPrintsAPassword gives mistyped and misplaced connection strings to the commands.
func TestNoCommandPrintsAPassword(t *testing.T) {
	t.Parallel()

	const secret = "Hunter2"
	server := seqdserver.ForTest(t, seqdserver.Options{})
	sqltest.Connect(t, server.DSN()).Exec(`CREATE DATABASE "real&password=` + secret + `"`)
	binary, err := seqdserver.Binary()
	must.OK(t, err)
	host, port, _ := strings.Cut(server.Addr(), ":")
	dir := t.TempDir()

	seqd := func(variable string, args ...string) (ok bool) {
		t.Helper()

		ctx, cancel := context.WithTimeout(t.Context(), seqdserver.StartTimeout)
		defer cancel()

		c := exec.CommandContext(ctx, binary, args...)
		c.Dir, c.Env = dir, append(proc.Environment(), "PGHOST="+host, "PGPORT="+port, "PGUSER=postgres", variable)

		out, err := c.CombinedOutput()
		if strings.Contains(strings.ToLower(string(out)), strings.ToLower(secret)) || ctx.Err() != nil {
			t.Errorf("%s seqd %q: %v\n%s", variable, args, err, out)
		}

		return err == nil
	}

	const none = "UNUSED=1"
	base := "postgres://postgres@" + server.Addr()
	place := "host=" + host + " port=" + port
	mistyped := []string{
		place + " dbname= password=" + secret,
		place + " user= sslpassword=" + secret,
		place + " password=x " + secret + "=y",
		place + " timezone= password=" + secret,
		"password=x " + secret + "=y",
		base + "/shop&password=" + secret,
		base + "/shop?password=x&" + secret,
	}

	for _, dsn := range testskip.Cases(t, mistyped[:2], mistyped) {
		seqd(none, "doctor", "--prometheus", dsn)
		seqd(none, "doctor", "--json", dsn)
		seqd("SEQD_SYNC_FROM="+dsn, "sync", "--to", dsn)
		seqd(none, "return", "--from", dsn, "--to", dsn)
		seqd(none, "bench", dsn, "--json", "-", "--rounds", "1", "--duration", "10ms")
	}

	for _, flag := range []string{"--json", "--prometheus", "--notes"} {
		if !seqd(none, "doctor", flag, base+"/real&password="+secret) {
			t.Errorf("doctor %s cannot check a database with an odd name", flag)
		}
	}

	file := filepath.Join(dir, "seqd.yaml")
	misplaced := []string{"postgres://me:x," + secret + "@" + server.Addr() + "/shop", place + " password=x," + secret}
	for _, dsn := range testskip.Cases(t, misplaced[:1], misplaced) {
		for line := range strings.SplitSeq(
			"DSN;doctor --widen DSN;doctor --print-grants DSN;doctor --skip DSN;doctor --prometheus-file DSN;"+
				"health --node DSN;bench --show DSN;bench --clients DSN;backup DSN;restore DSN;sync DSN;--config DSN;--log-level DSN", ";") {
			args := strings.Fields(line)
			args[len(args)-1] = dsn
			if seqd(none, args...) {
				t.Errorf("%q succeeded", args)
			}
		}

		seqd("SEQD_WIDEN="+dsn, "doctor")
		for _, key := range []string{"data-dir", "join", "max-connections", "log-level"} {
			must.OK(t, os.WriteFile(file, []byte("listen: "+server.Addr()+"\n"+key+": "+dsn+"\n"), 0o600))
			seqd(none, "--config", file)
		}
	}

	unquoted := []string{"password=x " + secret, "password = " + secret, "password= " + secret}
	for _, password := range testskip.Cases(t, unquoted[:1], unquoted) {
		for _, command := range []string{"doctor", "bench", "sync --from", "sync --from " + place + " --to"} {
			seqd(none, strings.Fields(command+" "+password)...)
		}
	}
}
