package config

import (
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"
)

// deriveNode sets the default of --node to the cluster port of the server that the --config file describes. For
// "seqd health", the variable SEQD_CLUSTER_LISTEN is enough, so that a probe in a container finds a moved port.
//
// Earlier releases always connected to the default address. If another server listens there, the commands of those
// releases keep using it: a script may rely on that, for example to remove the stopped node that the file describes.
func deriveNode(ctx *kong.Context, f *file) {
	d := serviceDefaults{ctx}
	n := d.anyNode()
	health := is[*Health](ctx)

	described := len(f.values) > 0 || (health && variableSet(variableOf("cluster-listen")))
	if n == nil || !described || d.given("node") || is[*Recover](ctx) {
		return
	}

	set := f.settings()
	for _, name := range []string{"listen", "cluster-listen", "cluster-advertise"} {
		if variable := variableOf(name); variableSet(variable) {
			set[name] = unquote(os.Getenv(variable))
		}
	}

	s, err := serverOf(set)
	if err != nil {
		return // The server would not start with these settings, but the command does not need them.
	}

	s.Certificates = n.Certificates
	host, port, err := net.SplitHostPort(s.ClusterAddress())
	if err != nil || port == "0" || s.localAddress() == n.Node {
		return
	}

	coversDefault := port == portOf(n.Node) && (everyAddress(host) || host == "127.0.0.1" || host == "localhost")
	if !health && !coversDefault && loopbackMayBeInUse(portOf(n.Node)) {
		d.note("connecting to %s; to connect to the node that the %s describes, pass --node %s",
			n.Node, f.name, s.localAddress())
		return
	}

	n.Node = s.localAddress()
}

// loopbackMayBeInUse reports whether a connection to a port of 127.0.0.1 could succeed.
func loopbackMayBeInUse(port string) bool {
	number, _ := strconv.Atoi(port) // The port comes from the default of --node.
	list, known := listeners(number)
	return !known || slices.ContainsFunc(list, func(l listener) bool {
		// A wildcard, or 127.0.0.1.
		return strings.Trim(l.address, "0") == "" || strings.HasSuffix(l.address, "0100007F")
	})
}
