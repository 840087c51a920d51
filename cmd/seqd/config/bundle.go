package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// BundleFlags are the flags of "seqd cert" that set up packaged services.
type BundleFlags struct {
	Bundle  []string `sep:"none" placeholder:"HOST,..." help:"Create a tar file with the certificates and settings for a packaged service on the machine with these names. Repeat the flag for each machine."`
	Install string   `type:"path" placeholder:"FILE" help:"Install this machine's bundle in /etc/seqd."`
}

func (c *Cert) validateBundles() error {
	others := len(c.Hosts) + len(c.Client) + len(c.ClusterNode)
	switch {
	case c.Install != "" && others+len(c.Bundle) > 0:
		return errors.New("--install: cannot be combined with host arguments, --bundle, --client or --cluster-node")
	case len(c.Bundle) > 0 && others > 0:
		return errors.New("--bundle: cannot be combined with host arguments, --client or --cluster-node; repeat the flag for each machine, as in --bundle db1 --bundle db2 --bundle db3")
	}

	var machines []string
	for i, machine := range c.Bundle {
		hosts := strings.Split(machine, ",")
		if err := validateHosts(hosts); err != nil {
			return fmt.Errorf("--bundle: %w", err)
		}
		if slices.Contains(machines, hosts[0]) {
			return fmt.Errorf("--bundle %s: the machine is listed twice; the first name in each --bundle flag identifies the machine, so do not start with a name that several machines share", hosts[0])
		}
		machines = append(machines, hosts[0])
		c.Bundle[i] = strings.Join(hosts, ",")
	}

	return nil
}
