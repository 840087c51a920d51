package install

import (
	"slices"
	"strings"
	"syscall"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/netlab"
)

const (
	recoveryPage = "docs/backup-and-recovery.md"
	stepOne      = "1. Stop the old cluster and its clients"
	// advanceCommand is step 3 of the restore procedure.
	advanceCommand = "sudo seqd advance ids.yaml --resume"
)

// lossOfAllDisks restores three services from a file, from the archive, and from a file that replaces the archive.
func lossOfAllDisks(s *site) {
	t := s.t
	s.formCluster()
	db1 := s.nodes[0]
	psql := s.psql() + " -v ON_ERROR_STOP=1 -Atq"

	l, err := netlab.ListenBeside(s.client.holder.Process.Pid, "192.0.2.254:5432")
	must.OK(t, err)
	app := newShop(t, l, func(sql string) string { return s.output(s.nodes[1], psql+` -c "`+sql+`"`) })
	file := app.file(manual.Section(t, "docs/advance.md", "The file"), "5433")
	s.put(db1, "ids.yaml", []byte(file))
	s.follow("docs/backup.md", "Taking a backup")
	app.use()

	t.Log("A file, with a sequence that needs a statement")
	app.finishJobs()
	s.afterLoss(func() {
		s.follow(recoveryPage, "Restoring a backup")
		statement, command := app.nextSteps(s.failure(db1, advanceCommand))
		s.put(db1, "resume.sql", []byte(statement))
		s.output(db1, psql+" -f resume.sql")
		s.output(db1, command)
	})
	app.use()

	t.Log("The archive")
	s.attach()
	app.use()
	s.afterLoss(s.restoreArchive)
	s.output(db1, "sudo rm /var/backups/seqd") // Otherwise the next command warns of another cluster's backup.
	s.follow("docs/backup.md", "Taking a backup")
	app.use()

	t.Log("A file, although the settings name an archive")
	s.afterLoss(func() {
		restore := section(t, recoveryPage, "Restoring a backup")[0].Commands[0]
		s.failure(db1, restore)
		out := s.output(db1, restore+" --detach")
		if !strings.Contains(out, "DROP TABLE seqd_archive") || !strings.HasSuffix(out, "  "+advanceCommand+"\n") {
			t.Fatalf("the restore does not say to drop the table, and then to advance:\n%s", out)
		}

		app.dropArchive()
		s.play(section(t, recoveryPage, "Repeating the lost changes")[:1])
		s.output(db1, advanceCommand)
	})
	app.use()
}

// afterLoss kills the services, starts them without their data, and takes step 1. The function must then make the
// cluster healthy without a restart.
func (s *site) afterLoss(restore func()) {
	for _, h := range s.nodes {
		s.kill(h)
		s.output(h, "sudo rm -r /var/lib/seqd")
	}
	for _, h := range s.nodes {
		s.enter(h, "sudo systemctl start seqd")
	}

	before := s.processes()
	s.play(section(s.t, recoveryPage, stepOne)[2:]) // The first two blocks empty the nodes.
	restore()
	s.expect(s.nodes[0], "sudo seqd health", "healthy: all 3 nodes are up…\n")

	if after := s.processes(); !slices.Equal(before, after) {
		s.t.Errorf("the services had the processes %q, but now have %q", before, after)
	}

	s.serviceOwnsItsFiles()
}

// kill stops a service as a crash would, and keeps it stopped.
func (s *site) kill(h *host) {
	if h.init == 0 {
		h.service.running = false
		must.OK(s.t, end(h.service.process, syscall.SIGKILL))
		return
	}

	s.output(h, "sudo systemctl kill --signal=KILL seqd")
	s.output(h, "sudo systemctl stop seqd")
	s.output(h, "sudo systemctl reset-failed seqd") // systemd permits only five starts in ten seconds.
}

// processes returns the paths in /proc of each machine's seqd processes.
func (s *site) processes() (all []string) {
	for _, h := range s.nodes {
		all = append(all, s.output(h, "sudo grep -lsx seqd /proc/[0-9]*/comm | grep ."))
	}
	return all
}

// failure runs a line that must exit with 1, and returns what it prints.
func (s *site) failure(h *host, line string) string {
	s.t.Helper()

	cmd := h.typed("", line)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != 1 {
		s.t.Fatalf("%s on %s: got %v, want exit status 1\n%s", line, h.name, err, out)
	}

	return string(out)
}
