package entrypoint

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"seqd/protocol/logsink"
	"seqd/raftfsm/node/storage"
)

// Exec replaces this process with the command that its name, the arguments and the environment select. It returns only
// if it fails, with an exit status and the reason.
func Exec(name string, args []string, log *logsink.Sink) (int, error) {
	c := Container{Name: name, Args: args, Env: map[string]string{}, Files: os.DirFS("/")}
	c.Waits = func(dir string) bool {
		_, waits := storage.Waiting(dir)
		return waits
	}

	c.Mounts, c.ReadOnly = mountPoints()
	c.Unwritable = slices.DeleteFunc(slices.Clone(c.Mounts), func(m string) bool {
		return unix.Access(m, unix.W_OK|unix.X_OK) == nil
	})

	for _, assignment := range os.Environ() {
		name, value, _ := strings.Cut(assignment, "=")
		c.Env[name] = value
	}

	plan, err := Translate(c)
	if err != nil {
		return 2, err
	}

	for _, note := range plan.Notes {
		fmt.Fprintln(log, "seqd:", note)
	}

	if dir := plan.Env["SEQD_DATA_DIR"]; dir != "" {
		if err := prepareDataDir(dir); err != nil {
			return 1, err
		}
	}

	if info, err := os.Stat(plan.DataDir); err == nil && info.Mode().Perm() == 0o777 {
		_ = os.Chmod(plan.DataDir, 0o700) // The image's directories are open to all users; see prepareDataDir.
	}

	if plan.DropIn || plan.Ephemeral {
		// If the root file system is read-only, this fails and seqd creates its socket in any data directory.
		_ = os.Mkdir(SocketDir, 0o755)
	}

	for name, value := range plan.Env {
		if err := os.Setenv(name, value); err != nil {
			return 2, fmt.Errorf("%s: %w", name, err)
		}
	}

	program := Program
	if plan.Args[0] != "seqd" {
		if program, err = exec.LookPath(plan.Args[0]); err != nil {
			return 127, err
		}
	}

	if plan.Init != nil && !storage.HoldsCluster(plan.DataDir) {
		if err := initialize(plan.Init); err != nil {
			return 1, fmt.Errorf("the server was not started, because seqd init has failed: %w", err)
		}
	}

	log.Finish()
	return 126, syscall.Exec(program, plan.Args, os.Environ())
}

// initialize runs seqd init, and kills it if the container is stopped. It drops the report, which asks the user to
// start the server.
func initialize(args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	cmd := exec.CommandContext(ctx, Program, args...)
	cmd.Stderr = os.Stderr
	return errors.Join(cmd.Run(), context.Cause(ctx))
}

// mountPoints returns all mount points of this process and the read-only ones, or nil if /proc is not mounted.
func mountPoints() (all, readOnly []string) {
	table, _ := os.ReadFile("/proc/self/mounts")
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > 3 {
			point := strings.ReplaceAll(fields[1], `\040`, " ")
			all = append(all, point)
			if strings.HasPrefix(fields[3]+",", "ro,") {
				readOnly = append(readOnly, point)
			}
		}
	}

	return all, readOnly
}

// prepareDataDir creates a data directory that was meant for the postgres image. That image starts as root and
// takes ownership of the directory. This image cannot do that, so the error explains the alternatives.
func prepareDataDir(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, "PG_VERSION")); err == nil {
		return fmt.Errorf("data directory %s holds a PostgreSQL cluster, which seqd cannot read; use a new volume, and put the output of pg_dump in %s", dir, InitDir)
	}

	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		err = unix.Access(dir, unix.R_OK|unix.W_OK|unix.X_OK)
	}
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("user %d cannot write to the data directory %s. Use a new named volume at %s, "+
			"change the owner of the directory to %[1]d, or run the container as the directory's owner (--user)",
			os.Getuid(), dir, PostgresDataDir)
	}
	if err != nil {
		return fmt.Errorf("data directory %s: %w", dir, err)
	}

	_ = os.Chmod(dir, 0o700) // This fails if another user owns the directory, as with a tmpfs mount.
	return nil
}
