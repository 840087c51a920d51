package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
)

// setupName is the name under which the lists refer to the statements that run before the tests.
const setupName = "setup"

// server is a running PostgreSQL or seqd.
type server struct {
	socketDir    string
	stop         func() error
	checkRunning func() error
}

// startServer starts the given seqd binary, or PostgreSQL if seqd is empty.
func startServer(s *suite, w *workspace, seqd string) (*server, error) {
	settings := map[string]string{"max_connections": "300"}
	files := map[string]string{}
	var args []string
	for _, f := range []struct{ path, setting, flag string }{
		{s.hba, "hba_file", "--hba-file"},
		{s.tlsCert, "ssl_cert_file", "--tls-cert"},
		{s.tlsKey, "ssl_key_file", "--tls-key"},
		{s.tlsCA, "ssl_ca_file", "--tls-client-ca"},
	} {
		if f.path == "" {
			continue
		}

		content, err := os.ReadFile(filepath.Join(w.source, f.path))
		if err != nil {
			return nil, err
		}
		if f.path == s.hba {
			// pgserver uses this rule to find out whether the server is ready.
			content = append([]byte("host template1 postgres 127.0.0.1/32 trust\n"), content...)
		}

		private := filepath.Join(w.temp, f.setting)
		if err := os.WriteFile(private, content, 0o600); err != nil {
			return nil, err
		}

		args = append(args, f.flag, private)
		files[f.setting] = string(content)
		settings[f.setting] = "../" + f.setting
	}

	if seqd != "" {
		return startSeqd(seqdserver.Options{
			Binary: seqd,
			Listen: "127.0.0.1:" + strconv.Itoa(s.port),
			Args:   args,
		}, w.temp)
	}
	if s.hba != "" {
		settings["hba_file"] = "hba_file" // Unlike the others, this path is relative to the working directory.
	}
	if s.tlsCert != "" {
		settings["ssl"] = "on"
	}

	pg, err := pgserver.Start(pgserver.Options{Port: s.port, Settings: settings, Files: files})
	if err != nil {
		return nil, err
	}

	// If PostgreSQL exits, the comparison reports the tests that failed on it.
	return &server{socketDir: pg.Path(""), stop: pg.Close, checkRunning: func() error { return nil }}, nil
}

func startSeqd(opts seqdserver.Options, socketDir string) (*server, error) {
	opts.Args = append(opts.Args, "--socket-dir", socketDir, "--cluster-listen", "off")
	seqd, err := seqdserver.Start(opts)
	if err != nil {
		return nil, err
	}
	return &server{socketDir: socketDir, stop: seqd.Close, checkRunning: seqd.CheckRunning}, nil
}

// runSetup runs the suite's setup. It continues after a failed statement, so that only the tests that depend on
// that statement fail. Each error counts as a failure of the test setupName.
func runSetup(ctx context.Context, s *suite, w *workspace, srv *server) (*result, error) {
	bin, _, err := pgserver.Find()
	if err != nil {
		return nil, err
	}

	cmd := exec.CommandContext(ctx, filepath.Join(bin, "psql"), "-X", "-q", "-v", "VERBOSITY=verbose",
		"-h", srv.socketDir, "-p", strconv.Itoa(s.port), "-U", "postgres", "-d", "postgres")
	cmd.Dir = w.source
	cmd.Env = w.env
	cmd.Stdin = strings.NewReader(s.setup)
	out, err := cmd.CombinedOutput()
	fmt.Fprintf(w.log, "%s", out)

	if err != nil {
		return nil, fmt.Errorf("setup: %w\n%s", err, out)
	}

	r := &result{Status: passed}
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, "ERROR:") {
			r.Status = failed
			r.Failures = append(r.Failures, line)
		}
	}

	return r, nil
}
