package pgserver

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"seqd/cmd/e2e/harness/seqdserver"
)

var initdbFlags = []string{"-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync"}

// localeScript replaces "locale -a" for initdb, which creates a collation for each locale in its output.
// With the machine's own list, the OIDs of all later objects would differ from machine to machine.
const localeScript = "#!/bin/sh\nprintf 'C\\nC.utf8\\nPOSIX\\n'\n"

// createData creates the data directory. Running initdb takes several times as long as copying its result, so the
// result is cached.
func (s *Server) createData() error {
	program, err := os.Stat(filepath.Join(s.bin, "postgres"))
	if err = errors.Join(err, giveToServer(s.dir)); err != nil {
		return err
	}
	if s.opts.RunInitdb {
		return s.initdb()
	}

	key := fmt.Sprint(s.bin, s.Build, program.ModTime().Unix(), initdbFlags, localeScript)
	template, err := seqdserver.Cached("initdb-"+s.Version, key, func(dir string) error {
		if err := s.initdb(); err != nil {
			return err
		}
		return errors.Join(os.CopyFS(dir, os.DirFS(s.dataDir())), os.RemoveAll(s.dataDir()))
	})
	if err != nil {
		return err
	}
	if err := errors.Join(os.CopyFS(s.dataDir(), os.DirFS(template)), os.Chmod(s.dataDir(), 0o700)); err != nil {
		return err
	}

	return filepath.WalkDir(s.dataDir(), func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, giveToServer(path))
	})
}

func (s *Server) initdb() error {
	cmd, err := s.command("initdb", append([]string{"-D", s.dataDir()}, initdbFlags...)...)
	if err != nil {
		return err
	}
	if err := os.WriteFile(s.Path("locale"), []byte(localeScript), 0o755); err != nil {
		return err
	}

	cmd.Env = append(cmd.Env, "PATH="+s.dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w\n%s", err, out)
	}

	return nil
}

// giveToServer makes the server's user the owner of a file.
func giveToServer(path string) error {
	cred, err := serverUser()
	if cred == nil {
		return err
	}
	return os.Chown(path, int(cred.Uid), int(cred.Gid))
}
