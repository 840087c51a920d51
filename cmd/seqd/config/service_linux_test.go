package config

import (
	"net"
	"strings"
	"testing"
)

func TestPrivateServerOnThePortOfTheService(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	useService(t, strings.ReplaceAll(serviceWithTLS, "7533", portOf(l.Addr().String())))
	ServiceUser = "nobody"

	for _, running := range []bool{true, false} {
		cli, _, err := parseLine("cluster status --node " + l.Addr().String())
		if err != nil || (cli.Cluster.ClusterCert == "") != running {
			t.Errorf("private server running: %v; got %+v, %v", running, cli, err)
		}
		_ = l.Close()
	}
}
