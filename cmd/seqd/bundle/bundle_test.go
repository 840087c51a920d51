package bundle

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/otheruser"
	"seqd/cmd/e2e/harness/synctrace"
	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/cmd/seqd/config"
	"seqd/server/certs"
)

func useService(t *testing.T, settings string) {
	me := otheruser.Current(t)
	config.ServiceFile = filepath.Join(t.TempDir(), "seqd.yaml")
	config.ServiceUser = me.Username
	must.OK(t, os.WriteFile(config.ServiceFile, []byte(settings), 0o644))
}

// create makes the bundles for the machines, and returns the path of the first one.
func create(t *testing.T, dir string, days int, machines ...string) string {
	must.OK(t, Create(&config.Cert{
		Dir:    dir,
		Days:   days,
		Bundle: machines,
	}, io.Discard))
	first, _, _ := strings.Cut(machines[0], ",")
	return filepath.Join(dir, certs.FileName(first)+".tar")
}

func content(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

const ownRule = "hostssl all joe all cert\n"

// generatedRules is the file that seqd cert of 1.x wrote.
var generatedRules = content("../../../server/hba/testdata/generated/1.1.0.conf")

// withRules returns a directory for certificates that has a rules file.
func withRules(t *testing.T, rules string) string {
	dir := t.TempDir()
	must.OK(t, os.WriteFile(filepath.Join(dir, certs.RulesFile), []byte(rules), 0o644))
	return dir
}

func TestOnlyOwnRulesAreInstalled(t *testing.T) {
	for dir, want := range map[string]string{
		t.TempDir():                          "",
		withRules(t, generatedRules):         "",
		withRules(t, generatedRules+ownRule): generatedRules + ownRule,
	} {
		useService(t, "")
		var out strings.Builder
		flags := config.BundleFlags{Bundle: []string{"192.0.2.1"}}
		must.OK(t, Create(&config.Cert{Dir: dir, Days: 1, BundleFlags: flags}, &out))
		must.OK(t, Install(filepath.Join(dir, "192.0.2.1.tar"), io.Discard, io.Discard))

		settings := content(config.ServiceFile)
		if got := content(installed(certs.RulesFile)); got != want ||
			strings.Contains(settings, "hba-file") != (want != "") ||
			strings.Contains(out.String(), "authentication rules") != (want != "") {
			t.Errorf("got the rules %q, want %q, with the settings and the output:\n%s%s", got, want, settings, &out)
		}
	}
}

func TestUnsafeSettingsAreRejected(t *testing.T) {
	password := filepath.Join(t.TempDir(), "password")
	must.OK(t, os.WriteFile(password, []byte("secret\n"), 0o600))

	for _, c := range []struct{ settings, want string }{
		{"allow-unauthenticated: on\n", "anyone on the network"},
		{"allow-unauthenticated: off\n", ""},
		{"allow-unauthenticated: on\npassword-file: " + password + "\n", ""},
		{"allow-unauthenticated: on\nlisten: 0.0.0.0:5433\n", "anyone on the network"},
		{"hba-file: RULES\n", "Remove hba-file"},
	} {
		useService(t, "")
		t.Setenv("SEQD_PASSWORD", "")
		if c.want != "" {
			t.Setenv("SEQD_PASSWORD", "secret") // The service does not inherit it.
		}
		settings := strings.Replace(c.settings, "RULES", installed(certs.RulesFile), 1)
		must.OK(t, os.WriteFile(config.ServiceFile, []byte(settings), 0o644))

		err := Install(create(t, t.TempDir(), 1, "192.0.2.1"), io.Discard, io.Discard)
		unchanged := content(config.ServiceFile) == settings
		if unchanged != (c.want != "") || (err != nil) != unchanged || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%q: got %v, want %q", c.settings, err, c.want)
		}
	}
}

func TestRenewalAllowsUnauthenticated(t *testing.T) {
	useService(t, "")
	file := create(t, t.TempDir(), 1, "192.0.2.1")
	must.OK(t, Install(file, io.Discard, io.Discard))
	must.OK(t, os.WriteFile(config.ServiceFile, []byte(content(config.ServiceFile)+"allow-unauthenticated: on\n"), 0o644))
	must.OK(t, Install(file, io.Discard, io.Discard))
}

// A tar file that ends between two members is valid, so this test cuts the bundle at every block.
func TestTruncatedBundle(t *testing.T) {
	useService(t, "")
	whole := content(create(t, withRules(t, ownRule), 1, "192.0.2.1", "192.0.2.2"))
	file := filepath.Join(t.TempDir(), "bundle.tar")
	for size := 0; size < len(strings.TrimRight(whole, "\x00")); size += 512 {
		must.OK(t, os.WriteFile(file, []byte(whole[:size]), 0o600))
		if _, err := read(file); err == nil || !strings.Contains(err.Error(), "not a complete bundle") {
			t.Errorf("%d of %d bytes: got %v", size, len(whole), err)
		}
	}
}

func TestRenewalKeepsSettingsAndRules(t *testing.T) {
	useService(t, "listen: 127.0.0.1:6433") // The last line has no newline.
	dir := withRules(t, ownRule)
	must.OK(t, Install(create(t, dir, 1, "2001:db8::1,192.0.2.9", "2001:db8::2"), io.Discard, io.Discard))
	must.OK(t, os.WriteFile(installed(certs.RulesFile), []byte("edited"), 0o644))
	settings := content(config.ServiceFile)
	key := content(installed(certs.ServerKey))
	var warnings strings.Builder
	must.OK(t, Install(create(t, dir, 1, "2001:db8::1", "2001:db8::2"), io.Discard, &warnings))

	if content(config.ServiceFile) != settings || content(installed(certs.RulesFile)) != "edited" ||
		content(installed(certs.ServerKey)) == key {
		t.Errorf("a renewal must replace only the certificates:\n%s", content(config.ServiceFile))
	}

	for _, want := range []string{`kept "listen: 127.0.0.1:6433"`, `not valid for "192.0.2.9"`} {
		if !strings.Contains(warnings.String(), want) || strings.Count(warnings.String(), "\n") != 2 {
			t.Errorf("want two warnings, one with %s:\n%s", want, &warnings)
		}
	}
}

// A machine that 1.1.0 has set up has settings that a bundle no longer has.
func TestRenewalKeepsEarlierSettings(t *testing.T) {
	useService(t, "")
	bundle := create(t, t.TempDir(), 1, "192.0.2.1", "192.0.2.2", "192.0.2.3")
	must.OK(t, Install(bundle, io.Discard, io.Discard))
	must.OK(t, os.WriteFile(installed(certs.RulesFile), []byte(generatedRules), 0o644))
	settings := content(config.ServiceFile) + "bootstrap-expect: 3\nexisting-cluster: true\n" +
		"hba-file: " + installed(certs.RulesFile) + "\n"
	must.OK(t, os.WriteFile(config.ServiceFile, []byte(settings), 0o644))

	var warnings strings.Builder
	must.OK(t, Install(bundle, io.Discard, &warnings))
	if got := content(config.ServiceFile); got != settings || warnings.Len() > 0 {
		t.Errorf("got the settings\n%swant them unchanged, and no warning:\n%s", got, &warnings)
	}
}

// Settings cannot be appended to a file in UTF-16, but a renewal adds none.
func TestSettingsInUTF16(t *testing.T) {
	wide := func(text string) string { return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00" }
	useService(t, wide("# mine"))
	bundle := create(t, t.TempDir(), 1, "2001:db8::1")

	err := Install(bundle, io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "save it as UTF-8") || content(config.ServiceFile) != wide("# mine") {
		t.Fatalf("got %v, want an unchanged file and an error about its encoding", err)
	}

	must.OK(t, os.WriteFile(config.ServiceFile, []byte("# mine"), 0o644))
	must.OK(t, Install(bundle, io.Discard, io.Discard))
	must.OK(t, os.WriteFile(config.ServiceFile, []byte(wide(content(config.ServiceFile))), 0o644))
	must.OK(t, Install(bundle, io.Discard, io.Discard))
}

func TestRejectedBundlesChangeNothing(t *testing.T) {
	dir := t.TempDir()
	good := content(create(t, dir, 1, "192.0.2.1", "192.0.2.2"))
	outside, err := pack([]member{{"cluster/../../a.pem", []byte("x")}})
	must.OK(t, err)

	for _, c := range []struct{ want, bundle, edit string }{
		{want: "not a complete bundle", bundle: "some text"},
		{want: "unexpected member", bundle: string(outside)},
		{want: "is damaged", bundle: strings.Replace(good, "BEGIN PRIVATE", "BEGIN PRIVATX", 1)},
		{want: "this machine is 192.0.2.1", bundle: content(filepath.Join(dir, "192.0.2.2.tar"))},
		{want: "not signed by the CA", bundle: content(create(t, t.TempDir(), 1, "192.0.2.1", "192.0.2.2"))},
		{want: "expired", bundle: content(create(t, t.TempDir(), -1, "192.0.2.1"))},
		{want: "would not start", bundle: good, edit: "ident-file: /dev/null\n"},
	} {
		useService(t, "")
		must.OK(t, Install(create(t, dir, 1, "192.0.2.1", "192.0.2.2"), io.Discard, io.Discard))
		must.OK(t, os.WriteFile(config.ServiceFile, []byte(content(config.ServiceFile)+c.edit), 0o644))
		state := func() string { return content(config.ServiceFile) + content(installed(certs.ServerKey)) }
		before := state()
		file := filepath.Join(t.TempDir(), "bundle.tar")
		must.OK(t, os.WriteFile(file, []byte(c.bundle), 0o600))

		err := Install(file, io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), c.want) || state() != before {
			t.Errorf("%s: %v", c.want, err)
		}
	}
}

// The settings name the certificates, so they are written last.
func TestSyncsOfInstall(t *testing.T) {
	bundle := create(t, t.TempDir(), 1, "192.0.2.1", "192.0.2.2")
	install := func(fail int) (string, error) {
		useService(t, "")
		return synctrace.Run(t, filepath.Dir(config.ServiceFile), fail, func() error {
			return Install(bundle, io.Discard, io.Discard)
		})
	}

	trace, err := install(0)
	if err != nil || !strings.HasSuffix(trace, "\n~seqd.yaml sync seqd.yaml") {
		t.Fatalf("the settings were not synced last (%v):\n%s", err, trace)
	}

	for n := range strings.Count(trace, "sync ") {
		if trace, err := install(n + 1); err == nil {
			t.Errorf("the failure of sync number %d was ignored:\n%s", n+1, trace)
		}
	}
}
