package install

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

const (
	// settingsTemplate is the file that a first installation copies.
	settingsTemplate = "/usr/share/seqd/seqd.yaml"
	// defaultAnswers removes any answers to dpkg's questions that the system has configured.
	defaultAnswers = "rm -f /etc/dpkg/dpkg.cfg /etc/dpkg/dpkg.cfg.d/*"
	// editSettings stands for any change by an administrator.
	editSettings = "echo 'node-id: edited' >>" + settings
	// question is part of dpkg's error when it asks about a conffile and has no terminal.
	question = "conffile prompt"
	// readable and protected are the mode and the owners of the settings before and since 2.0.0.
	readable, protected = "644 root:root", "640 root:seqd"
)

// testSettings checks what each operation of dpkg does to the settings.
func testSettings(t *testing.T, deb string) {
	t.Parallel()

	mounts := []mount{{withoutProgram(t, deb), "/new.deb"}}
	stories := map[string]func(*system){
		"first installation":             firstInstallation,
		"failed first installation":      failedFirstInstallation,
		"existing file":                  existingSettings,
		"symbolic link":                  linkedSettings,
		"chosen permissions":             chosenPermissions,
		"existing group":                 existingGroup,
		"deleted file":                   deletedSettings,
		"upgrade stopped at a question":  upgradeAfterQuestion,
		"earlier release not configured": upgradeBeforeConfiguration,
		"earlier release removed":        upgradeAfterRemoval,
	}

	for _, release := range []string{"0.8.0", "0.9.0"} {
		mounts = append(mounts, mount{earlierDeb(t, release), "/" + release + ".deb"})
		stories["upgrade from "+release+" unedited"] = func(s *system) { upgradeSettings(s, release, "true") }
		stories["upgrade from "+release+" edited"] = func(s *system) { upgradeSettings(s, release, editSettings) }
	}

	for name, story := range stories {
		t.Run(name, func(t *testing.T) {
			s := &system{t, newMachine(t, cmp.Or(os.Getenv(freshEnv), "/"), ownNetwork, mounts...)}
			s.sh(defaultAnswers)

			// dpkg is much faster if it knows only of the package's dependency, and need not enable the service.
			s.sh(`cd /var/lib/dpkg; dpkg --status passwd | grep -v Depends: >only; mv only status
				ln -sf /bin/true /usr/bin/deb-systemd-helper`)
			story(s)
		})
	}
}

// withoutProgram returns a copy of a package that installs faster, because it lacks seqd and the manual.
func withoutProgram(t *testing.T, deb string) string {
	dir := t.TempDir()
	build(t, "sh", "-ec", `umask 022; cd "$1"; dpkg-deb --raw-extract "$2" tree
		rm -r tree/usr/bin/seqd tree/usr/share/doc tree/usr/share/man; dpkg-deb -Znone --build tree seqd.deb`,
		"sh", dir, deb)
	return filepath.Join(dir, "seqd.deb")
}

// system is a machine that has the package under test as /new.deb, and earlier ones under names such as /0.9.0.deb.
type system struct {
	t *testing.T
	*machine
}

// sh runs a script that must succeed, and returns its output.
func (s *system) sh(script string) string {
	s.t.Helper()
	return s.run(s.t, "sh", "-ec", script)
}

// fails runs a script that must fail with the given text.
func (s *system) fails(script, want string) {
	s.t.Helper()
	out, err := s.command(0, "sh", "-ec", script).CombinedOutput()
	if err == nil || !strings.Contains(string(out), want) {
		s.t.Fatalf("%s: got %v, want a failure with %q\n%s", script, err, want, out)
	}
}

// keeps runs dpkg, and checks that it succeeds and leaves the settings as they are. It returns dpkg's output.
func (s *system) keeps(args string) string {
	s.t.Helper()
	return s.changes(args, strings.NewReplacer())
}

// protects is like keeps, but the settings must become unreadable for other users.
func (s *system) protects(args string) string {
	s.t.Helper()
	return s.changes(args, strings.NewReplacer(readable, protected))
}

// changes runs dpkg, and checks that the description of the settings changes only by the given replacements.
func (s *system) changes(args string, change *strings.Replacer) string {
	s.t.Helper()

	const describe = "exec 2>&1; f=" + settings + "; stat -c %N $f && stat -L -c '%a %U:%G' $f && md5sum $f || true"
	before := s.sh(describe)
	out := s.sh(dpkg + " " + args)
	if after := s.sh(describe); after != change.Replace(before) {
		s.t.Fatalf("dpkg %s changed the settings from\n%sto\n%s\n%s", args, before, after, out)
	}

	return out
}

// creates runs dpkg, and checks that the settings are then the default ones, and that the service can read them.
func (s *system) creates(args string) {
	s.t.Helper()

	if out := s.sh("umask 077; " + dpkg + " " + args); !strings.Contains(out, "sudo seqd init") {
		s.t.Errorf("a first installation does not say how to create the cluster:\n%s", out)
	}

	s.sh("cmp " + settingsTemplate + " " + settings + "; grep -x 'data-dir: /var/lib/seqd' " + settings)
	const want = "/etc/seqd 755 root:root\n" + settings + " " + protected + "\n"
	if got := s.sh("stat -c '%n %a %U:%G' /etc/seqd /etc/seqd/*"); got != want {
		s.t.Errorf("dpkg %s created\n%swant\n%s", args, got, want)
	}
}

// purge purges the package, and checks that nothing remains of /etc/seqd.
func (s *system) purge() {
	s.t.Helper()
	s.sh(dpkg + " --purge seqd; if ls -A /etc/seqd; then false; fi")
}

func firstInstallation(s *system) {
	s.creates("--install /new.deb")
	s.sh(editSettings + "; mkdir /etc/seqd/tls; echo key >/etc/seqd/tls/server.key")
	if out := s.keeps("--install /new.deb"); strings.Contains(out, "seqd init") {
		s.t.Errorf("an upgrade mentions seqd init:\n%s", out)
	}

	s.keeps("--remove seqd")
	s.keeps("--install /new.deb")

	s.sh(dpkg + " --purge seqd; test ! -e " + settings)
	s.sh("rm /etc/seqd/tls/server.key; rmdir /etc/seqd/tls") // The purge has kept the certificates.
	s.creates("--install /new.deb")
	s.purge()
}

// failedFirstInstallation makes the copy of the template fail halfway, as on a full disk.
func failedFirstInstallation(s *system) {
	const failing = `printf '#!/bin/sh\nfor last; do :; done; echo partial >$last; exit 1' >/usr/local/bin/install
		chmod +x /usr/local/bin/install; trap 'rm /usr/local/bin/install' EXIT; ` + dpkg + " --install /new.deb"

	for _, retry := range []func(){
		func() {},
		func() { s.creates("--configure seqd") },
		func() {
			s.keeps("--remove seqd")
			s.creates("--install /new.deb")
		},
	} {
		s.fails(failing, "post-installation script")
		s.sh("test ! -e " + settings)
		retry()
		s.purge()
	}
}

func existingSettings(s *system) {
	s.sh("mkdir /etc/seqd; " + editSettings + "; chmod 640 " + settings)
	s.sh("mkdir /var/lib/seqd; touch /var/lib/seqd/identity.json")
	if out := s.keeps("--install /new.deb"); strings.Contains(out, "seqd init") {
		s.t.Errorf("an installation beside existing data mentions seqd init:\n%s", out)
	}

	s.purge()
}

func linkedSettings(s *system) {
	s.sh("mkdir /etc/seqd; ln -s /srv/seqd.yaml " + settings) // The target may be on a disk that is not mounted.
	s.keeps("--install /new.deb")
	s.sh(editSettings)
	s.keeps("--install /new.deb")
	s.purge()
	s.sh("test -s /srv/seqd.yaml")

	s.sh(dpkg + " --install /0.9.0.deb; chmod 644 /srv/seqd.yaml; ln -sf /srv/seqd.yaml " + settings)
	s.keeps("--install /new.deb")
}

// chosenPermissions checks that the package keeps a mode or an owner that an administrator has chosen.
func chosenPermissions(s *system) {
	s.creates("--install /new.deb")
	s.sh("chown root:root " + settings + "; chmod 644 " + settings)
	s.keeps("--install /new.deb")
	s.keeps("--remove seqd")
	s.keeps("--install /new.deb")

	for _, choose := range []string{
		"chmod 664", "chgrp daemon", "chown daemon", "dpkg-statoverride --add root root 644",
	} {
		s.purge()
		s.sh(dpkg + " --install /0.9.0.deb; " + choose + " " + settings)
		s.keeps("--install /new.deb")
	}

	s.purge() // The override remains.
	if got := s.sh(dpkg + " --install /new.deb >/dev/null 2>&1; stat -c '%a %U:%G' " + settings); got != readable+"\n" {
		s.t.Errorf("a first installation ignores dpkg-statoverride: got %s", got)
	}
}

func existingGroup(s *system) {
	s.sh("groupadd --system seqd")
	s.creates("--install /new.deb")
	s.sh("runuser -u seqd -- test -r " + settings)
}

func deletedSettings(s *system) {
	s.sh(dpkg + " --install /0.9.0.deb; rm " + settings)
	_, advice, _ := strings.Cut(s.keeps("--install /new.deb"), settings+" is missing")
	command := regexp.MustCompile(`sudo (install .*) &&`).FindStringSubmatch(advice)
	if command == nil {
		s.t.Fatalf("an upgrade does not say how to replace the missing settings:\n%s", advice)
	}

	s.sh(strings.Replace(command[1], "FILE", settingsTemplate, 1))
	s.sh("runuser -u seqd -- test -r " + settings + "; rm " + settings)

	// dpkg makes this call after a failed removal. It has no version, like that of a first installation.
	s.sh("DPKG_MAINTSCRIPT_PACKAGE=seqd /var/lib/dpkg/info/seqd.postinst abort-remove; test ! -e " + settings)
	s.keeps("--remove seqd")
	s.keeps("--install /new.deb")
}

func upgradeAfterQuestion(s *system) {
	s.sh(dpkg + " --install /0.8.0.deb; " + editSettings)
	s.fails(dpkg+" --install /0.9.0.deb", question)
	s.protects("--install /new.deb")
	s.purge()
}

func upgradeBeforeConfiguration(s *system) {
	s.sh(dpkg + " --unpack /0.9.0.deb")
	s.sh(dpkg + " --install /new.deb; cmp " + settingsTemplate + " " + settings)
	s.purge()

	s.sh("mkdir /etc/seqd; " + editSettings)
	s.fails(dpkg+" --install /0.9.0.deb", question)
	s.protects("--install /new.deb")
}

func upgradeAfterRemoval(s *system) {
	s.sh(dpkg + " --install /0.8.0.deb; " + editSettings)
	s.keeps("--remove seqd")
	s.protects("--install /new.deb")
}

// upgradeSettings upgrades from a release after running the script edit.
func upgradeSettings(s *system, release, edit string) {
	s.sh(dpkg + " --install /" + release + ".deb; " + edit)
	if out := s.protects("--install /new.deb"); strings.Count(out, "/etc/seqd") != 1 {
		s.t.Errorf("want one message about /etc/seqd, which says who can read the settings:\n%s", out)
	}

	s.keeps("--install /new.deb")
	s.keeps("--remove seqd")
	s.purge()
}

// installRelease installs an earlier release on db1 with apt.
func (s *site) installRelease(release string) *host {
	t := s.t
	testskip.OnRequest(t, os.Getenv(freshEnv) != "", "make packages-check")

	s.provide(1)
	db1 := s.nodes[0]
	if db1.init == 0 {
		testskip.Missing(t, testskip.Root, fmt.Errorf("%s does not run systemd", db1.name))
	}

	content, err := os.ReadFile(releasedDeb(t, release))
	must.OK(t, err)
	s.put(db1, "earlier.deb", content)

	db1.run(t, "sh", "-ec", defaultAnswers)
	s.enter(db1, "sudo apt install ./earlier.deb")
	return db1
}

// upgradeBlank upgrades a service whose cluster has never been used, which must then wait.
func upgradeBlank(s *site) {
	db1 := s.installRelease("1.1.0")
	s.expect(db1, "sudo seqd health", "healthy: …\n")

	s.enter(db1, "sudo apt install ./dist/"+filepath.Base(s.deb))
	s.expect(db1, "sudo seqd health", waitingHealth)
	s.output(db1, "sudo seqd init")
	s.expect(db1, "sudo seqd health", "healthy: …\n")
}

// upgradeService takes a service that has a bundle from an earlier release to this one. The client needs the bundle's
// settings to connect, and must never receive a duplicate.
func upgradeService(s *site, release string) *client {
	db1 := s.installRelease(release)
	if release >= "2.0.0" {
		s.enter(db1, "sudo seqd init")
	}

	for _, line := range []string{
		"seqd cert --bundle 192.0.2.1",
		"sudo seqd cert --install seqd-tls/192.0.2.1.tar",
		"sudo systemctl restart seqd",
		`sudo psql -h /run/seqd -p 5433 -U postgres -c "create sequence orders" -c "create role app login password 'a long one'" -c "grant usage on sequence orders to app"`,
	} {
		s.enter(db1, line)
	}

	s.enter(s.client, "scp 192.0.2.1:seqd-tls/ca.pem .")
	c := &client{site: s}
	c.nextvalAt(1)

	s.installAsShown("Upgrade procedure", "./dist/"+filepath.Base(s.deb))
	c.nextvalAt(1)
	return c
}

// upgradeAndGoBack upgrades a service from the previous release, and installs that release again.
func upgradeAndGoBack(s *site) {
	const previous = "2.0.0"

	c := upgradeService(s, previous)
	s.installAsShown("Going back", "earlier.deb")
	c.nextvalAt(1)

	if status := s.output(s.nodes[0], "sudo seqd cluster status"); !strings.Contains(status, " "+previous+" ") {
		s.t.Errorf("the service does not run %s:\n%s", previous, status)
	}
}

// installAsShown installs a package on db1 with the command in a section of the upgrade page.
func (s *site) installAsShown(heading, deb string) {
	line := section(s.t, "docs/upgrading.md", heading)[0].Commands[0]
	s.enter(s.nodes[0], line[:strings.LastIndexByte(line, ' ')+1]+deb)
}
