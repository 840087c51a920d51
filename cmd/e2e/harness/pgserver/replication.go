package pgserver

import (
	"fmt"
	"os"
	"strconv"
)

// Follow replaces the server's data with a copy of the primary's, and starts it as an asynchronous standby.
func (s *Server) Follow(primary *Server) error {
	if err := s.Crash(); err != nil {
		return err
	}
	if err := os.RemoveAll(s.dataDir()); err != nil {
		return err
	}

	err := s.run("pg_basebackup", "-h", primary.Host(), "-p", strconv.Itoa(primary.Port),
		"-U", "postgres", "-D", s.dataDir(), "--write-recovery-conf", "--checkpoint=fast", "--no-sync", "--no-manifest")
	if err != nil {
		return err
	}

	return s.Restart()
}

// Promote makes a standby a primary, on a new timeline.
func (s *Server) Promote() error { return s.run("pg_ctl", "promote", "--wait", "-D", s.dataDir()) }

// Upgrade runs pg_upgrade to the same version, which resets the timeline and changes the system identifier.
func (s *Server) Upgrade() error {
	old := s.Path("old")
	for _, step := range []func() error{
		s.Shutdown,
		func() error { return os.RemoveAll(old) },
		func() error { return os.Rename(s.dataDir(), old) },
		s.initdb,
		func() error {
			return s.run("pg_upgrade", "-b", s.bin, "-B", s.bin, "-d", old, "-D", s.dataDir(),
				"-U", "postgres", "--socketdir", s.dir, "--no-sync")
		},
		s.Restart,
	} {
		if err := step(); err != nil {
			return err
		}
	}

	return nil
}

func (s *Server) run(program string, args ...string) error {
	cmd, err := s.command(program, args...)
	if err != nil {
		return err
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", program, err, out)
	}

	return nil
}
