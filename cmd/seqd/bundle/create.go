// Package bundle creates and installs bundles. A bundle is a tar file with the certificates and settings that one
// machine needs in order to run the packaged service, alone or in a cluster. It never contains the key of a CA.
package bundle

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path"
	"strings"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/server/certs"
	"seqd/server/hba"
)

// settingsFile is the member of a bundle that holds settings, one on each line. All other members are installed in
// the service's certificate directory.
const settingsFile = "seqd.yaml"

// clusterPort is the cluster port in the settings of a bundle.
const clusterPort = "5533"

// member is one file in a bundle.
type member struct {
	name    string
	content []byte
}

func (m member) mode() fs.FileMode {
	if path.Ext(m.name) == ".key" {
		return 0o600
	}
	return 0o644
}

// Create implements "seqd cert --bundle". All bundles share the CAs in cfg.Dir, which are created if necessary. The
// bundle for a single machine has no cluster settings.
func Create(cfg *config.Cert, out io.Writer) error {
	clients, err := certs.OpenSet(cfg.Dir, cfg.Days)
	if err != nil {
		return err
	}

	b := builder{clients: clients}
	if b.rules, err = ownRules(clients.Path(certs.RulesFile)); err != nil {
		return err
	}
	if len(cfg.Bundle) > 1 {
		if b.nodes, err = certs.OpenSet(clients.Path(certs.NodesDir), cfg.Days); err != nil {
			return err
		}
	}

	for _, machine := range cfg.Bundle {
		host, _, _ := strings.Cut(machine, ",")
		b.join = append(b.join, net.JoinHostPort(host, clusterPort))
	}

	var report strings.Builder
	report.WriteString("Bundles of certificates and settings, one for each machine:\n")
	for _, machine := range cfg.Bundle {
		line, err := b.write(strings.Split(machine, ","))
		if err != nil {
			return err
		}
		report.WriteString(line)
	}

	if b.rules != nil {
		fmt.Fprintf(&report, "They contain your authentication rules from %s. A machine that already has rules keeps those.\n",
			clients.Path(certs.RulesFile))
	}

	authority := "the existing CA"
	if clients.Created {
		authority = "a new CA"
	}

	_, err = fmt.Fprintf(out, `%s
The certificates for SQL clients are signed by %s. Give clients a copy of %s (sslrootcert).
Keep %s in a safe place: it holds private keys, and you need it to renew the certificates.
Copy each bundle to its machine, and run there:
  sudo seqd cert --install FILE
  sudo systemctl restart seqd
Only for a new cluster, then run on one machine:
  sudo seqd init
`, report.String(), authority, clients.Path(certs.CACert), cfg.Dir)

	return err
}

// ownRules returns the authentication rules in a file, or nil if the operator has not written or edited one.
func ownRules(file string) ([]byte, error) {
	rules, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) || hba.IsGenerated(rules) {
		return nil, nil
	}
	return rules, err
}

// builder holds what all bundles of a cluster have in common.
type builder struct {
	clients *certs.Set
	nodes   *certs.Set // Nil if there is only one machine.
	join    []string   // Cluster ports of all machines.
	rules   []byte     // Nil if the server's default logins apply.
}

// write saves the bundle for a machine with the given names, and returns a line that describes it.
func (b builder) write(hosts []string) (string, error) {
	server, err := b.clients.Issue(certs.WithLoopback(hosts), false)
	if err != nil {
		return "", err
	}

	ca, err := os.ReadFile(b.clients.Path(certs.CACert))
	if err != nil {
		return "", err
	}

	members := []member{
		{certs.CACert, ca},
		{certs.ServerKey, server.KeyPEM},
		{certs.ServerCert, server.CertPEM},
	}
	settings := fmt.Sprintf("listen: 0.0.0.0:5433\ntls-cert: %s\ntls-key: %s\n",
		installed(certs.ServerCert), installed(certs.ServerKey))
	if b.rules != nil {
		members = append(members, member{certs.RulesFile, b.rules})
		settings += "hba-file: " + installed(certs.RulesFile) + "\n"
	}
	if b.nodes != nil {
		more, clusterSettings, err := b.forCluster(hosts)
		if err != nil {
			return "", err
		}
		members = append(members, more...)
		settings += clusterSettings
	}

	if strings.Contains(strings.Join(b.join, ""), "[") { // A machine has an IPv6 address.
		settings = strings.NewReplacer("0.0.0.0:5433", `"[::]:5433"`, "0.0.0.0:"+clusterPort, `"[::]:`+clusterPort+`"`).
			Replace(settings)
	}

	archive, err := pack(append(members, member{settingsFile, []byte(settings)}))
	if err != nil {
		return "", err
	}

	file := b.clients.Path(certs.FileName(hosts[0]) + ".tar")
	return fmt.Sprintf("  %s  for %s, valid until %s\n",
			file, strings.Join(hosts, ", "), server.Cert.NotAfter.Format(time.DateOnly)),
		certs.Replace(file, archive, 0o600)
}

// forCluster returns the files and settings for the cluster port of one machine.
func (b builder) forCluster(hosts []string) ([]member, string, error) {
	node, err := b.nodes.Issue(certs.WithLoopback(hosts), true)
	if err != nil {
		return nil, "", err
	}

	ca, err := os.ReadFile(b.nodes.Path(certs.CACert))
	if err != nil {
		return nil, "", err
	}

	name := path.Join(certs.NodesDir, certs.FileName(hosts[0]))
	caName := path.Join(certs.NodesDir, certs.CACert)
	if name+".pem" == caName {
		return nil, "", fmt.Errorf("machine %q: the file name %s is reserved for the CA; list a different host name or an IP address first",
			hosts[0], caName)
	}

	var join []string
	for _, address := range b.join {
		join = append(join, quoteIPv6(address))
	}

	settings := fmt.Sprintf("cluster-listen: 0.0.0.0:%s\ncluster-advertise: %s\ncluster-cert: %s\ncluster-key: %s\ncluster-ca: %s\njoin: [%s]\n",
		clusterPort, quoteIPv6(net.JoinHostPort(hosts[0], clusterPort)), installed(name+".pem"),
		installed(name+".key"), installed(caName), strings.Join(join, ", "))

	return []member{{caName, ca}, {name + ".key", node.KeyPEM}, {name + ".pem", node.CertPEM}}, settings, nil
}

// quoteIPv6 quotes an address in brackets, which YAML would otherwise read as a list.
func quoteIPv6(address string) string {
	if strings.HasPrefix(address, "[") {
		return `"` + address + `"`
	}
	return address
}

// installed returns the path that a member of a bundle has after installation.
func installed(name string) string { return path.Join(config.ServiceTLSDir(), name) }

func pack(members []member) ([]byte, error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, m := range members {
		err := w.WriteHeader(&tar.Header{
			Name:    m.name,
			Mode:    int64(m.mode()),
			Size:    int64(len(m.content)),
			ModTime: time.Now().Truncate(time.Second),
		})
		if err != nil {
			return nil, err
		}
		if _, err := w.Write(m.content); err != nil {
			return nil, err
		}
	}

	err := w.Close()
	return archive.Bytes(), err
}
