package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"seqd/server/certs"
)

// AfterApply is a hook that kong calls after it has parsed the arguments. Unless --config is given, it fills in the
// settings of administrative commands from ServiceFile. Flags and environment variables take precedence.
func (c *CLI) AfterApply(ctx *kong.Context) error {
	d := serviceDefaults{ctx}
	node := d.anyNode()

	var err error
	switch {
	case is[*Backup](ctx) && c.Backup.Archive != "":
		return nil // The command connects to no node.
	case is[*Cert](ctx):
		if err := c.Cert.validateBundles(); err != nil {
			return err
		}
		if c.Config == "" {
			d.forCert(&c.Cert)
		}
	case c.Config != "":
	case is[*Recover](ctx):
		err = d.forRecover(&c.Cluster)
	case is[*Restore](ctx):
		err = d.forRestore(&c.Restore)
	case node != nil:
		err = d.forNode(node)
	}
	if err != nil {
		return err
	}

	if node != nil && node.ClusterCert != "" {
		// The handshake would fail with only "bad certificate", so name the cause beforehand.
		if problem := certs.CheckNode(node.ClusterCert, node.ClusterCA, time.Now()); problem != nil {
			d.note("warning: %v", problem)
		}
	}

	return nil
}

// serviceDefaults applies ServiceFile to one parsed command line.
type serviceDefaults struct{ ctx *kong.Context }

func (d serviceDefaults) note(format string, args ...any) {
	fmt.Fprintf(d.ctx.Stderr, "seqd: "+format+"\n", args...)
}

// given reports whether the command line or the environment sets any of the named flags.
func (d serviceDefaults) given(names ...string) bool {
	return slices.ContainsFunc(d.ctx.Path, func(p *kong.Path) bool {
		return p.Flag != nil && slices.Contains(names, p.Flag.Name)
	}) ||
		slices.ContainsFunc(d.ctx.Flags(), func(f *kong.Flag) bool {
			return slices.Contains(names, f.Name) && environmentSet(f)
		})
}

func (d serviceDefaults) certificatesGiven() bool {
	return d.given("cluster-cert", "cluster-key", "cluster-ca")
}

// nodeFlags is promoted to every command that embeds AnyNode, so that serviceDefaults.anyNode finds them all.
func (c *AnyNode) nodeFlags() *AnyNode { return c }

// anyNode returns the connection flags of the selected command, or nil if it does not connect to a cluster port.
func (d serviceDefaults) anyNode() *AnyNode {
	if command, ok := selected[interface{ nodeFlags() *AnyNode }](d.ctx); ok {
		return command.nodeFlags()
	}
	return nil
}

// errNeedsSudo means that the user has no permission to read ServiceFile.
var errNeedsSudo = errors.New("to administer the service, use sudo")

// service returns the service's configuration, or nil if there is no service.
func (d serviceDefaults) service() (*Serve, error) {
	s, err := readService()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("no permission to read %s; %w", ServiceFile, errNeedsSudo)
	case err != nil:
		return nil, fmt.Errorf("%w\nFix the file, or pass --config /dev/null to ignore it", err)
	}

	return s, nil
}

// forNode sets the address and the certificates with which a command connects to the service.
func (d serviceDefaults) forNode(n *AnyNode) error {
	nodeGiven := d.given("node")
	certificatesGiven := d.certificatesGiven()
	host, port, err := net.SplitHostPort(n.Node)
	if err != nil || (nodeGiven && certificatesGiven) {
		return nil // AnyNode.validate reports an invalid address.
	}

	if s, err := readService(); !errors.Is(err, fs.ErrNotExist) && loopback(host) && privateServer(port, s) {
		if !nodeGiven {
			d.note("ignoring %s, because the server at %s is your own process and not the packaged seqd service",
				ServiceFile, n.Node)
		}
		return nil
	}

	s, err := d.service()
	if errors.Is(err, errNeedsSudo) {
		// Without certificates, nothing shows that the default address leads to the cluster that the user means.
		if !nodeGiven && !certificatesGiven {
			return fmt.Errorf("%w. For another server, pass --node HOST:PORT", err)
		}

		d.note("connecting to %s without the service's settings: %v", n.Node, err)
		return nil
	}
	if s == nil {
		return err
	}

	var used []string
	if !nodeGiven {
		if s.ClusterAddress() == "" {
			return fmt.Errorf("%s disables the cluster port (cluster-listen: off), which this command needs; enable the port, or pass --node", ServiceFile)
		}
		n.Node = s.localAddress()
		used = append(used, "the node address "+n.Node)
	}

	// Another port on this machine belongs to a private server, which the service's certificates do not fit.
	private := nodeGiven && loopback(host) && port != portOf(s.ClusterAddress())
	if !certificatesGiven && !private && s.ClusterCert != "" {
		n.Certificates = s.Certificates
		used = append(used, "the certificates")
	}
	if len(used) > 0 {
		d.note("using %s from %s", strings.Join(used, " and "), ServiceFile)
	}

	return nil
}

// localAddress returns the address at which a command on the same machine reaches the cluster port. With TLS, the
// host must be a name in the node's certificate.
func (s *Serve) localAddress() string {
	address := s.ClusterAddress()
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	if everyAddress(host) {
		host = "127.0.0.1"
	}

	leaf, err := certs.Leaf(s.ClusterCert)
	if err == nil && leaf.VerifyHostname(host) != nil && s.ClusterAdvertise != "" {
		return s.ClusterAdvertise
	}

	return net.JoinHostPort(host, port)
}

// forRestore selects the service's data directory only if the service is evidently waiting for a restore: its
// directory is missing or empty, and the default directory does not exist.
func (d serviceDefaults) forRestore(r *Restore) error {
	if r.DryRun {
		return nil
	}

	s, _ := readService()
	d.noteOwnDirectory(r.DataDir)
	if !d.given("data-dir") && !exists(r.DataDir) && administersService() {
		var err error
		s, err = d.service()
		if s == nil {
			return err
		}
		if err := checkServiceDataDir(s); err != nil {
			return err
		}

		if vacant(s.DataDir) {
			r.DataDir = s.DataDir
			d.note("using the data directory %s, which is set in %s", s.DataDir, ServiceFile)
		} else {
			d.note("restoring to %s and not to the service's data directory %s, which is not empty",
				r.DataDir, s.DataDir)
		}
	}

	if s == nil || !samePath(r.DataDir, s.DataDir) {
		return nil
	}
	if s.NodeID != "" && !d.given("node-id") {
		r.NodeID = s.NodeID
		d.note("using the node ID %s from %s", s.NodeID, ServiceFile)
	}

	r.Archive = cmp.Or(r.Archive, s.Archive)
	r.ArchiveMargin = cmp.Or(r.ArchiveMargin, s.ArchiveMargin)
	return nil
}

// noteOwnDirectory tells an ordinary user that a command writes to the default directory, and not to the service's.
func (d serviceDefaults) noteOwnDirectory(dir string) {
	if !d.given("data-dir") && !exists(dir) && exists(ServiceFile) && !administersService() {
		d.note("using the data directory %s, and not that of the packaged seqd service; %v", dir, errNeedsSudo)
	}
}

// vacant reports whether a directory is missing, or holds no cluster. A waiting server keeps some files there.
func vacant(dir string) bool { return !exists(filepath.Join(dir, "identity.json")) }

// serviceFileForInit returns the arguments with which "seqd init" reads the service's settings, or nil. It does so if
// the user administers the service, and names neither another configuration file nor another data directory.
func serviceFileForInit(ctx *kong.Context, cli *CLI) []string {
	if !is[*Init](ctx) || cli.Config != "" || !exists(ServiceFile) {
		return nil
	}

	d := serviceDefaults{ctx}
	if !administersService() {
		d.noteOwnDirectory(cli.Init.DataDir)
		return nil
	}

	args := []string{"--config", ServiceFile}
	switch s, err := readService(); {
	case d.given("data-dir") && (err != nil || !samePath(cli.Init.DataDir, s.DataDir)):
		return nil
	case err == nil && checkServiceDataDir(s) == nil: // The service has another working directory.
		args = append(args, "--data-dir", s.DataDir)
	}

	d.note("using the settings in %s", ServiceFile)
	return args
}

// forRecover selects the service's data directory for a preview. The recovery itself replaces a cluster, so the user
// must name the directory: running the command in the wrong working directory must not recover the service.
func (d serviceDefaults) forRecover(c *Cluster) error {
	s, _ := readService()
	if !d.given("data-dir") && !exists(c.Recover.DataDir) {
		var err error
		s, err = d.service()
		if s == nil {
			return err
		}

		switch err := checkServiceDataDir(s); {
		case err != nil:
			return err
		case !administersService():
			return fmt.Errorf("data directory %s does not exist; to recover the packaged seqd service instead, use sudo",
				c.Recover.DataDir)
		case c.Recover.Confirmed():
			return fmt.Errorf("data directory %s does not exist; to recover the packaged seqd service instead, pass --data-dir %s",
				c.Recover.DataDir, s.DataDir)
		}

		c.Recover.DataDir = s.DataDir
		d.note("using the data directory %s, which is set in %s", s.DataDir, ServiceFile)
	}

	if s == nil || !samePath(c.Recover.DataDir, s.DataDir) || d.certificatesGiven() {
		return nil
	}
	if config, _ := s.TLS(); config != nil { // A recovery also works without certificates, so ignore unusable ones.
		c.Certificates = s.Certificates
		d.note("using the certificates from %s", ServiceFile)
	}

	return nil
}

// forCert selects the service's certificate directory for a renewal or for client certificates. A command that
// names hosts creates certificates for some other server, and must not replace those of the service.
func (d serviceDefaults) forCert(c *Cert) {
	if d.given("dir") || exists(c.Dir) || len(c.Bundle)+len(c.ClusterNode) > 0 ||
		c.Install != "" || !administersService() {
		return
	}

	s, err := readService()
	if err != nil || filepath.Base(s.TLSCert) != certs.ServerCert {
		return
	}

	switch dir := filepath.Dir(s.TLSCert); {
	case !exists(filepath.Join(dir, certs.CACert)):
	case len(c.Hosts) > 0:
		d.note("writing the certificates to %s; to replace the service's certificate instead, pass --dir %s",
			c.Dir, dir)
	default:
		c.Dir = dir
		d.note("using the certificate directory %s from %s", dir, ServiceFile)
	}
}
