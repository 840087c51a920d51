package main

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"seqd/cmd/seqd/bundle"
	"seqd/cmd/seqd/config"
	"seqd/protocol/phrase"
	"seqd/server/certs"
	"seqd/server/hba"
)

// makeCertificates implements the command "seqd cert", which creates TLS certificates.
func makeCertificates(cfg *config.Cert, out io.Writer) error {
	if cfg.Install != "" {
		return bundle.Install(cfg.Install, out, os.Stderr)
	}

	return writeAsOwner(cfg.Dir, 0o755, func() error {
		switch {
		case len(cfg.Bundle) > 0:
			return bundle.Create(cfg, out)
		case len(cfg.ClusterNode) > 0:
			return makeNodeCertificates(cfg, out)
		}
		return makeServerCertificates(cfg, out)
	})
}

// makeServerCertificates creates the files for connections from SQL clients.
func makeServerCertificates(cfg *config.Cert, out io.Writer) error {
	set, err := certs.OpenSet(cfg.Dir, cfg.Days)
	if err != nil {
		return err
	}

	report := []string{fmt.Sprintf("Files in %s:", cfg.Dir)}
	say := func(file, what string) { report = append(report, fmt.Sprintf("  %-12s %s", file, what)) }

	aboutCA := "existing CA certificate; clients need it as sslrootcert"
	if set.Created {
		aboutCA = "new CA certificate, valid for ten years; clients need it as sslrootcert"
	}

	say(certs.CACert, aboutCA)
	say(certs.CAKey, "CA private key, used only by seqd cert; keep it safe, preferably not on the server")

	hosts := serverNames(cfg.Hosts)
	if old, err := certs.Leaf(set.Path(certs.ServerCert)); err == nil && len(cfg.Hosts) == 0 {
		hosts = serverNames(certs.Hosts(old)) // A renewal keeps the names that clients use.
	}

	onlyClients := len(cfg.Client) > 0 && len(cfg.Hosts) == 0
	if _, err := os.Stat(set.Path(certs.ServerCert)); !onlyClients || errors.Is(err, fs.ErrNotExist) {
		cert, err := set.Server(hosts)
		if err != nil {
			return err
		}
		say(certs.ServerCert, "server certificate for "+hostList(cert)+", "+validUntil(cert))
		say(certs.ServerKey, "server private key")
	}

	for _, user := range cfg.Client {
		cert, err := set.Client(user)
		if err != nil {
			return err
		}
		say(user+".pem", "client certificate for user "+user+", "+validUntil(cert)+" (sslcert)")
		say(user+".key", "client private key (sslkey); for Java, use "+user+".pk8")
	}

	report = append(report, "")
	report = append(report, serverInstructions(cfg, set, hosts[0])...)
	_, err = fmt.Fprintln(out, strings.Join(report, "\n"))
	return err
}

// serverInstructions returns the lines that explain how to start a server with the new files, and connect to it.
func serverInstructions(cfg *config.Cert, set *certs.Set, host string) []string {
	flags := remoteClientFlags(cfg.Dir)
	if len(cfg.Client) > 0 {
		flags += " --tls-client-ca " + phrase.ShellPath(set.Path(certs.CACert))
	}

	dsn := fmt.Sprintf("host=%s port=5433 user=joe dbname=postgres sslmode=verify-full sslrootcert=%s",
		exampleHost(set, host), connectionValue(set.Path(certs.CACert)))

	return []string{
		"To start the server, run:",
		"  seqd " + flags,
		`Only for a new cluster, run "seqd init" once, in the same directory.`,
		"To create a role for clients, run the psql command that the server prints when it is ready, and enter:",
		"  CREATE ROLE joe LOGIN PASSWORD 'a long one';",
		"To connect from a client that has a copy of " + certs.CACert + ", run:",
		"  psql " + shellText(dsn),
	}
}

// remoteClientFlags returns the flags with which a server accepts remote clients, given the directory of its files.
// They name the operator's own rules if the directory has any, because those may be stricter than the default ones.
func remoteClientFlags(dir string) string {
	path := func(file string) string { return phrase.ShellPath(filepath.Join(dir, file)) }
	flags := fmt.Sprintf("--listen 0.0.0.0:5433 --tls-cert %s --tls-key %s", path(certs.ServerCert), path(certs.ServerKey))
	if rules, err := os.ReadFile(filepath.Join(dir, certs.RulesFile)); err == nil && !hba.IsGenerated(rules) {
		flags += " --hba-file " + path(certs.RulesFile)
	}

	return flags
}

// exampleHost returns the host name to use in the example psql command. It prefers a name from the server
// certificate to the given name. The two can differ if an earlier "seqd cert" created the certificate.
func exampleHost(set *certs.Set, given string) string {
	pair, err := certs.LoadPair(set.Path(certs.ServerCert), set.Path(certs.ServerKey))
	if err != nil || (pair.Leaf.VerifyHostname(given) == nil && given != machineName()) {
		return given
	}

	for _, name := range pair.Leaf.DNSNames {
		if name != "localhost" && name != machineName() {
			return name
		}
	}

	for _, ip := range pair.Leaf.IPAddresses {
		if !ip.IsLoopback() {
			return ip.String()
		}
	}

	return given
}

// connectionValue quotes text as a value in a libpq connection string.
func connectionValue(text string) string {
	if text != "" && !strings.ContainsAny(text, ` '\`) {
		return text
	}
	return "'" + strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace(text) + "'"
}

// shellText quotes text that contains spaces for a shell, using double quotes where that is safe.
func shellText(text string) string {
	if strings.ContainsAny(text, "\\\"$`!") {
		return phrase.ShellQuote(text)
	}
	return `"` + text + `"`
}

func machineName() string {
	name, _ := os.Hostname()
	return name
}

// serverNames returns the given names plus this machine's host name and the loopback names.
func serverNames(given []string) []string {
	all := append([]string(nil), given...)
	if name := machineName(); name != "" {
		all = append(all, name)
	}
	return certs.WithLoopback(all)
}

func hostList(cert *x509.Certificate) string { return strings.Join(certs.Hosts(cert), ", ") }

func validUntil(cert *x509.Certificate) string {
	return "valid until " + cert.NotAfter.Format(time.DateOnly)
}
