package seqdserver

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/proc"
)

// Init runs seqd init with the server's flags.
func (s *Server) Init() error {
	cmd, err := s.command("init")
	if err != nil {
		return err
	}

	cmd.Env = proc.Environment()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("seqd init: %w\n%s", err, out)
	}

	return nil
}

// prepareFirstStart runs Init if the next start is the first one of a new cluster. It returns additional flags for that
// start.
func (s *Server) prepareFirstStart() (flags []string, err error) {
	joins := slices.ContainsFunc(s.opts.Args, func(arg string) bool { return strings.HasPrefix(arg, "--join") })
	_, err = os.Stat(filepath.Join(s.opts.DataDir, "identity.json"))
	if s.proc != nil || s.opts.DataDir == "" || s.opts.Empty || joins || !os.IsNotExist(err) {
		return nil, nil
	}

	if err := s.Init(); err != nil {
		return nil, err
	}

	// Without --join, the server would first listen for a second for the members of another cluster.
	own := cmp.Or(s.flag("--cluster-advertise"), s.flag("--cluster-listen"))
	if strings.Contains(own, ":") && !strings.HasSuffix(own, ":0") {
		return []string{"--join", own}, nil
	}

	return nil, nil
}

// flag returns the argument that follows the last occurrence of a flag in Options.Args, or "".
func (s *Server) flag(name string) (value string) {
	for i := 1; i < len(s.opts.Args); i++ {
		if s.opts.Args[i-1] == name {
			value = s.opts.Args[i]
		}
	}
	return value
}
