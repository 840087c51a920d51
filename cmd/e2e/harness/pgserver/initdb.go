package pgserver

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

var initdbFlags = []string{"-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync"}

// localeScript replaces "locale -a" for initdb, which creates a collation for each locale in its output.
// With the machine's own list, the OIDs of all later objects would differ from machine to machine.
const localeScript = "#!/bin/sh\nprintf 'C\\nC.utf8\\nPOSIX\\n'\n"

// createData creates the data directory. Running initdb takes several times as long as copying its result, so the
// result is kept in the user's cache directory.
func (s *Server) createData() error {
	if err := giveToServer(s.dir); err != nil {
		return err
	}
	template, err := s.template()
	if err != nil || s.opts.RunInitdb {
		return s.initdb()
	}
	if _, err := os.Stat(template); err == nil {
		return copyData(s.dataDir(), template, giveToServer)
	}
	if err := s.initdb(); err != nil {
		return err
	}
	// The rename publishes only a complete copy. If it fails, another test was faster.
	if part, err := os.MkdirTemp(filepath.Dir(template), "part-"); err == nil {
		if copyData(part, s.dataDir(), func(string) error { return nil }) == nil {
			_ = os.Rename(part, template)
		}
		_ = os.RemoveAll(part)
	}
	return nil
}

// template returns the path at which the result of initdb is cached for this installation of PostgreSQL.
func (s *Server) template() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	program, err := os.Stat(filepath.Join(s.bin, "postgres"))
	if err != nil {
		return "", err
	}
	key := sha256.Sum256(fmt.Appendln(nil, localeScript, initdbFlags, s.bin, s.Build, program.ModTime().Unix()))
	dir := filepath.Join(cache, "seqd-tests")
	return filepath.Join(dir, fmt.Sprintf("initdb-%s-%x", s.Version, key[:8])), os.MkdirAll(dir, 0o700)
}

// copyData copies a data directory, and calls visit with each file and directory of the copy.
func copyData(to, from string, visit func(path string) error) error {
	if err := errors.Join(os.CopyFS(to, os.DirFS(from)), os.Chmod(to, 0o700)); err != nil {
		return err
	}
	return filepath.WalkDir(to, func(path string, _ fs.DirEntry, err error) error { return errors.Join(err, visit(path)) })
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
