package main

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"

	"seqd/cmd/seqd/config"
	"seqd/protocol/phrase"
	"seqd/server/certs"
)

// makeNodeCertificates implements the command "seqd cert --cluster-node". The certificates are also valid for the
// loopback addresses, so that the "seqd cluster" commands can connect to the local node.
func makeNodeCertificates(cfg *config.Cert, out io.Writer) error {
	set, err := certs.OpenSet(filepath.Join(cfg.Dir, certs.NodesDir), cfg.Days)
	if err != nil {
		return err
	}

	var report strings.Builder // Buffered, so that a failure prints no partial report.
	w := tabwriter.NewWriter(&report, 0, 0, 2, ' ', 0)
	aboutCA := "existing CA certificate; every node needs it"
	if set.Created {
		aboutCA = "new CA certificate, valid for ten years; every node needs it"
	}

	fmt.Fprintf(w, "Files in %s:\n  %s\t%s\n", set.Dir, certs.CACert, aboutCA)
	fmt.Fprintf(w, "  %s\tCA private key, used only by seqd cert; do not copy it to the nodes\n", certs.CAKey)

	var peers, firstNames []string
	for _, node := range cfg.ClusterNode {
		host, _, _ := strings.Cut(node, ",")
		peers = append(peers, net.JoinHostPort(host, "5533"))
		firstNames = append(firstNames, phrase.ShellPath(host))
	}

	path := func(file string) string { return phrase.ShellPath(set.Path(file)) }
	var commands strings.Builder
	for i, node := range cfg.ClusterNode {
		hosts := strings.Split(node, ",")
		cert, certFile, keyFile, err := set.Node(certs.WithLoopback(hosts))
		if err != nil {
			return err
		}

		fmt.Fprintf(w, "  %s\tnode certificate for %s, %s\n", certFile, hostList(cert), validUntil(cert))
		fmt.Fprintf(w, "  %s\tnode private key\n", keyFile)

		fmt.Fprintf(&commands, "  seqd %s --cluster-listen 0.0.0.0:5533 --cluster-advertise %s"+
			" --cluster-cert %s --cluster-key %s --cluster-ca %s %s\n",
			remoteClientFlags(cfg.Dir), phrase.ShellPath(peers[i]),
			path(certFile), path(keyFile), path(certs.CACert), joinFlags(peers))
	}

	if _, err := os.Stat(filepath.Join(cfg.Dir, certs.ServerCert)); err != nil {
		fmt.Fprintf(w, "\nTo create the certificate for connections from clients, run:\n  seqd cert --dir %s %s\n",
			phrase.ShellPath(cfg.Dir), strings.Join(firstNames, " "))
	}

	fmt.Fprintf(w,
		"\nCopy %s to each node, without the files named %s and the other nodes' keys. Then start the nodes:\n%s",
		cfg.Dir, certs.CAKey, commands.String())
	fmt.Fprintln(w, `Only for a new cluster, then run "seqd init" on one node, in the same directory.`)
	if err := w.Flush(); err != nil {
		return err
	}

	_, err = io.WriteString(out, report.String())
	return err
}

// joinFlags returns the flags with which the nodes at the given addresses find each other.
func joinFlags(peers []string) string {
	if len(peers) == 1 { // The certificate is for an additional node, or for all nodes.
		return "--join ADDRESSES_OF_ALL_NODES"
	}
	return "--join " + phrase.ShellPath(strings.Join(peers, ","))
}
