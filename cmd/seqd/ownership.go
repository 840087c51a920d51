package main

import (
	"io/fs"
	"os"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/owner"
	"seqd/protocol/logsink"
)

// identityFile is the file whose owner shows which user has created a node's data. A server that runs as root can
// have its data in a directory of another user.
const identityFile = "identity.json"

// writeAsOwner calls write as the user who owns dir. If dir is a missing directory of the service, it is first
// created for the service's user, with the given mode.
func writeAsOwner(dir string, mode fs.FileMode, write func() error) error {
	target, err := owner.Prepare(dir, config.ServiceUserFor(dir), mode, os.Stderr)
	if err != nil {
		return err
	}
	return target.Do(write)
}

// becomeServiceUser drops root's privileges if root starts a server on the service's data directory. A server on
// any other directory stays root, because it may need root's privileges for its keys or ports.
func becomeServiceUser(cfg *config.Serve) error {
	if os.Geteuid() != 0 || cfg.Ephemeral || config.ServiceUserFor(cfg.DataDir) == "" {
		return nil
	}

	target, err := owner.Prepare(cfg.DataDir, config.ServiceUser, 0o700, logsink.Stderr)
	if err != nil {
		return err
	}

	target.KeepRootIfOwns(identityFile)
	target.Become()
	return nil
}
