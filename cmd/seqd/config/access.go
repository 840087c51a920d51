package config

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

// AccessFlags are the server's flags for client authentication and TLS.
type AccessFlags struct {
	HBAFile              string `name:"hba-file" type:"path" placeholder:"FILE" help:"Authentication rules, as in pg_hba.conf. Without rules, only root and the server's OS user can log in without a password."`
	IdentFile            string `name:"ident-file" type:"path" placeholder:"FILE" help:"User name maps, as in pg_ident.conf."`
	AllowUnauthenticated bool   `name:"allow-unauthenticated" help:"Let anyone who can reach the port log in as a superuser without a password."`
	TLSCert              string `name:"tls-cert" type:"path" placeholder:"FILE" help:"Server certificate and its chain (PEM). seqd reloads it when it changes."`
	TLSKey               string `name:"tls-key" type:"path" placeholder:"FILE" help:"Private key for --tls-cert (PEM)."`
	TLSClientCA          string `name:"tls-client-ca" type:"path" placeholder:"FILE" help:"CAs that sign client certificates (PEM)."`
}

// TemporaryPasswordVariable is the environment variable in which a command gives its temporary server a random
// password that is valid for every role. It admits the command's clients if they run as another OS user, or if a
// sandbox hides their user. Only a server with --parent-pid reads it.
const TemporaryPasswordVariable = "SEQD_TEMPORARY_PASSWORD"

// OnNetwork reports whether the server listens for clients on an address other than loopback.
func (s *Serve) OnNetwork() bool {
	return slices.ContainsFunc(s.Listen, func(addr string) bool {
		host, _, _ := net.SplitHostPort(addr) // An invalid address counts as one on the network.
		return !loopback(host)
	})
}

// Cert holds the arguments of the command "seqd cert".
type Cert struct {
	Hosts       []string `arg:"" optional:"" name:"host" help:"Names and IP addresses that clients use to reach the server, besides localhost and this machine's name."`
	Dir         string   `default:"./seqd-tls" placeholder:"DIR" help:"Output directory (default: ${default}). A CA that it already contains signs the new certificates."`
	Client      []string `placeholder:"USER" help:"Also create client certificates for these users. An existing server certificate is then kept, unless you also name hosts."`
	ClusterNode []string `sep:"none" placeholder:"HOST,..." help:"Create a certificate for a node with these names, signed by a separate cluster CA. Repeat the flag for each node."`
	Days        int      `default:"825" placeholder:"N" help:"Days of validity (default: ${default}). A new CA is valid for ten years."`

	BundleFlags `embed:""`
}

func (a *AccessFlags) validate(listen, host string, password bool) error {
	switch {
	case (a.TLSCert == "") != (a.TLSKey == ""):
		return errors.New("--tls-cert and --tls-key must be given together")
	case a.TLSClientCA != "" && a.TLSCert == "":
		return errors.New("--tls-client-ca: requires --tls-cert and --tls-key")
	case a.IdentFile != "" && a.HBAFile == "":
		return errors.New("--ident-file: requires --hba-file")
	case a.HBAFile != "" && a.AllowUnauthenticated:
		return errors.New("--allow-unauthenticated: cannot be combined with --hba-file; to allow logins without a password, add a \"trust\" rule to that file")
	case !loopback(host) && a.TLSCert == "" && a.HBAFile == "" && !a.AllowUnauthenticated && !password:
		return firstSteps(listen, host)
	}

	return nil
}

// firstSteps returns the error for listening on a non-loopback address without TLS, a password or rules. The error
// includes the two commands that set up a secure server.
func firstSteps(listen, host string) error {
	names := ""
	if everyAddress(host) {
		host = "db.example.org"
		names = "\n\nReplace " + host + " with the host names and addresses that clients use to reach this machine."
	}
	if strings.Contains(listen, "[") {
		listen = "'" + listen + "'" // zsh would treat the brackets as a glob.
	}

	return fmt.Errorf(`--listen %s: listening on a non-loopback address requires TLS, a password or authentication rules. To create a certificate, and start seqd with it, run:

  seqd cert %s
  seqd --listen %s --tls-cert ./seqd-tls/server.pem --tls-key ./seqd-tls/server.key%s

To require a password without TLS, set the environment variable SEQD_PASSWORD or pass --password-file. To use your own rules, pass --hba-file.
If you trust everyone on the network, you can instead pass --allow-unauthenticated`, listen, host, listen, names)
}

func (c *Cert) validate() error {
	if c.Days < 1 || c.Days > 36500 {
		return fmt.Errorf("--days %d: must be between 1 and 36500", c.Days)
	}
	if len(c.ClusterNode) > 0 && len(c.Hosts)+len(c.Client) > 0 {
		return errors.New("--cluster-node: cannot be combined with host arguments or --client, because node certificates have a separate CA; create node certificates with a separate seqd cert command")
	}

	for i, node := range c.ClusterNode {
		hosts := strings.Split(node, ",")
		if err := validateHosts(hosts); err != nil {
			return fmt.Errorf("--cluster-node: %w", err)
		}
		c.ClusterNode[i] = strings.Join(hosts, ",")
	}

	return validateHosts(c.Hosts)
}

// validateHosts checks that each host is a name or an IP address. An IPv6 address may be written in brackets, as in
// a URL. The function removes the brackets from the slice's elements in place.
func validateHosts(hosts []string) error {
	for i, host := range hosts {
		inner, ok := strings.CutPrefix(host, "[")
		if ok && strings.HasSuffix(inner, "]") && net.ParseIP(inner[:len(inner)-1]) != nil {
			host = inner[:len(inner)-1]
			hosts[i] = host
		}
		if _, _, err := net.SplitHostPort(host); err == nil || strings.ContainsAny(host, " /,[]") || host == "" {
			return fmt.Errorf("host %q: expected a host name or an IP address, without a port", host)
		}
	}

	return nil
}
