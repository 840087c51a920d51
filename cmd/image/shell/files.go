package shell

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/interp"
)

// resolve returns the path of a file, which may be relative to the shell's current directory.
func resolve(ctx context.Context, name string) string {
	if name == "" || filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(interp.HandlerCtx(ctx).Dir, name)
}

func isOption(arg string) bool { return strings.HasPrefix(arg, "-") }

// cat copies files, or standard input, to standard output.
func cat(ctx context.Context, files []string) error {
	h := interp.HandlerCtx(ctx)
	if len(files) == 0 && h.Stdin != nil {
		_, err := io.Copy(h.Stdout, h.Stdin)
		return err
	}

	for _, name := range files {
		file, err := os.Open(resolve(ctx, name))
		if err != nil {
			return err
		}

		_, err = io.Copy(h.Stdout, file)
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
	}

	return nil
}

// mkdir implements mkdir -p. The directories are private, because they are meant for copies of seqd's data.
func mkdir(ctx context.Context, args []string) error {
	if len(args) != 2 || args[0] != "-p" || isOption(args[1]) {
		return errors.New("only this form is supported: mkdir -p DIRECTORY")
	}
	return os.MkdirAll(resolve(ctx, args[1]), 0o700)
}

// rename implements an mv that only renames. It can replace a file, but never copies, which could leave two data
// directories of one node. It fails if the new name is an existing directory.
func rename(ctx context.Context, args []string) error {
	if len(args) != 2 || slices.ContainsFunc(args, isOption) {
		return errors.New("only this form is supported: mv OLD_NAME NEW_NAME")
	}

	from := resolve(ctx, args[0])
	to := resolve(ctx, args[1])
	if err := os.Rename(from, to); err != nil {
		return err
	}

	// A crash must not bring back a data directory that was moved aside.
	return errors.Join(syncParent(from), syncParent(to))
}

// syncParent syncs the directory that contains a file.
func syncParent(file string) error {
	dir, err := os.Open(filepath.Dir(filepath.Clean(file)))
	if err != nil {
		return err
	}

	return errors.Join(dir.Sync(), dir.Close())
}
