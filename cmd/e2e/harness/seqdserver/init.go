package seqdserver

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/proc"
)

// errNoInit reports that the binary belongs to a release whose server creates its own cluster.
var errNoInit = errors.New("this release has no seqd init")

// Init runs seqd init with the server's flags.
func (s *Server) Init() error {
	cmd, err := s.command("init")
	if err != nil {
		return err
	}

	cmd.Env = proc.Environment()
	out, err := cmd.CombinedOutput()
	switch {
	case err == nil:
		return nil
	case strings.Contains(string(out), `unknown command "init"`):
		return errNoInit
	}

	return fmt.Errorf("seqd init: %w\n%s", err, out)
}

// prepareFirstStart runs Init if the next start is the first one of a new cluster. It returns additional flags for that
// start.
func (s *Server) prepareFirstStart() (flags []string, err error) {
	joins := slices.ContainsFunc(s.opts.Args, func(arg string) bool { return strings.HasPrefix(arg, "--join") })
	_, err = os.Stat(filepath.Join(s.opts.DataDir, "identity.json"))
	if s.proc != nil || s.opts.DataDir == "" || s.opts.Empty || joins || !os.IsNotExist(err) {
		return nil, nil
	}

	if err := s.Init(); errors.Is(err, errNoInit) {
		return nil, nil
	} else if err != nil {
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
