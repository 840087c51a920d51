package main

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/otheruser"
	"seqd/cmd/seqd/config"
	"seqd/protocol/phrase"
	"seqd/server/certs"
)

func TestRenewalKeepsNames(t *testing.T) {
	dir := t.TempDir()
	for _, hosts := range [][]string{{"192.0.2.1"}, nil} {
		if err := makeCertificates(&config.Cert{Dir: dir, Days: 1, Hosts: hosts}, io.Discard); err != nil {
			t.Fatal(err)
		}
	}

	leaf, err := certs.Leaf(filepath.Join(dir, certs.ServerCert))
	if err == nil {
		err = leaf.VerifyHostname("192.0.2.1")
	}
	if err != nil {
		t.Error(err)
	}
}

func TestNodeCommandsAcceptClients(t *testing.T) {
	dir := t.TempDir()
	for _, needsServerFiles := range []bool{true, false} {
		var out strings.Builder
		err := errors.Join(makeCertificates(&config.Cert{
			Dir:         dir,
			Days:        1,
			ClusterNode: []string{"192.0.2.1", "192.0.2.2"},
		}, &out),
			makeCertificates(&config.Cert{Dir: dir, Days: 1}, io.Discard))
		if err != nil {
			t.Fatal(err)
		}

		for _, flag := range []string{" --listen 0.0.0.0:5433 ", " --tls-cert ", " --tls-key "} {
			if strings.Count(out.String(), flag) != 2 {
				t.Errorf("a start command lacks%s:\n%s", flag, &out)
			}
		}

		if !strings.Contains(out.String(), `"seqd init" on one node`) {
			t.Errorf("the instructions create no cluster:\n%s", &out)
		}

		got := strings.Contains(out.String(), "seqd cert --dir "+phrase.ShellPath(dir)+" 192.0.2.1 192.0.2.2\n")
		if got != needsServerFiles {
			t.Errorf("the command for the server's files is shown: %v, want %v\n%s", got, needsServerFiles, &out)
		}
	}
}

// A shell takes the brackets of an IPv6 address for a pattern, and zsh rejects a pattern that matches no file.
func TestNodeCommandsQuoteIPv6(t *testing.T) {
	var out strings.Builder
	cfg := &config.Cert{Dir: t.TempDir(), Days: 1, ClusterNode: []string{"2001:db8::1", "192.0.2.2"}}
	if err := makeCertificates(cfg, &out); err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{
		" --cluster-advertise '[2001:db8::1]:5533' ",
		" --cluster-advertise 192.0.2.2:5533 ",
		" --join '[2001:db8::1]:5533,192.0.2.2:5533'\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no start command has%s:\n%s", want, &out)
		}
	}
}

// TestRenewalKeepsOwnership covers both ways to give a server its key: it owns the directory, or only the key.
func TestRenewalKeepsOwnership(t *testing.T) {
	otheruser.Require(t)

	const other = 54321
	for _, owned := range []string{".", certs.ServerKey} {
		cfg := &config.Cert{Dir: t.TempDir(), Days: 1}
		err := os.Chmod(filepath.Dir(cfg.Dir), 0o755)
		if owned != "." {
			err = errors.Join(err, makeCertificates(cfg, io.Discard))
		}

		err = errors.Join(err, os.Chown(filepath.Join(cfg.Dir, owned), other, other), makeCertificates(cfg, io.Discard))
		var info fs.FileInfo
		if err == nil {
			info, err = os.Stat(filepath.Join(cfg.Dir, certs.ServerKey))
		}
		if err != nil || info.Sys().(*syscall.Stat_t).Uid != other {
			t.Errorf("%s: the key's owner has changed (%v)", owned, err)
		}
	}
}

// TestCertWritesNoRules checks that the start command names a rules file only if the operator has written one.
func TestCertWritesNoRules(t *testing.T) {
	generated, err := os.ReadFile("../../server/hba/testdata/generated/1.1.0.conf")
	must.OK(t, err)

	for rules, want := range map[string]bool{"": false, string(generated): false, "hostssl all all all cert\n": true} {
		dir := t.TempDir()
		file := filepath.Join(dir, certs.RulesFile)
		if rules != "" {
			must.OK(t, os.WriteFile(file, []byte(rules), 0o600))
		}

		var out strings.Builder
		must.OK(t, makeCertificates(&config.Cert{Dir: dir, Days: 1}, &out))

		after, _ := os.ReadFile(file) // A missing file is empty.
		if strings.Contains(out.String(), "--hba-file") != want || string(after) != rules {
			t.Errorf("the rules %q became %q, and the output is:\n%s", rules, after, &out)
		}
	}
}
