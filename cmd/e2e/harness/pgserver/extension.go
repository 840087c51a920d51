package pgserver

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/jackc/pgx/v5"
)

// ErrNoExtensionDir means that the server can load extensions only from its installation directory.
var ErrNoExtensionDir = errors.New("this build of PostgreSQL lacks Debian's setting extension_destdir, so it cannot load seqd_keys from the source tree")

// keysSource is the directory of the PostgreSQL version of seqd_keys, relative to the root of the repository.
const keysSource = "examples/seqd_keys"

// InstallKeysExtension makes the extension seqd_keys available to CREATE EXTENSION. It copies the extension into the
// server's temporary directory and restarts the server, so the installation of PostgreSQL is not modified.
func (s *Server) InstallKeysExtension() error {
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, s.DSN("template1"))
	if err != nil {
		return err
	}

	var share string
	var supported bool
	err = conn.QueryRow(ctx,
		`SELECT setting, current_setting('extension_destdir', true) IS NOT NULL FROM pg_config WHERE name = 'SHAREDIR'`).
		Scan(&share, &supported)
	if err = errors.Join(err, conn.Close(ctx)); err != nil {
		return err
	}
	if !supported {
		return ErrNoExtensionDir
	}

	source, err := findInRepository(keysSource)
	if err != nil {
		return err
	}

	root := s.Path("extensions")
	if err := os.CopyFS(filepath.Join(root, share, "extension"), os.DirFS(source)); err != nil {
		return err
	}

	s.extensions = root
	if err := s.Shutdown(); err != nil {
		return err
	}

	return s.Restart()
}

// HasKeysExtension reports whether InstallKeysExtension has succeeded.
func (s *Server) HasKeysExtension() bool { return s.extensions != "" }

// findInRepository returns the absolute form of a path that is relative to the root of the repository. The working
// directory must be inside the repository.
func findInRepository(path string) (string, error) {
	dir, err := os.Getwd()
	for err == nil {
		if _, err = os.Stat(filepath.Join(dir, path)); err == nil {
			return filepath.Join(dir, path), nil
		}
		if parent := filepath.Dir(dir); parent != dir {
			dir = parent
			err = nil
		}
	}

	return "", err
}
