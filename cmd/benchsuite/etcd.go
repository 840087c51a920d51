package main

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"seqd/cmd/benchsuite/mock"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/seqd/tools/proc"
)

// startEtcd starts three etcd nodes with default settings, which reach each other through the network. It returns nil
// if etcd is not installed.
func (s *suite) startEtcd(dir string, network *mock.Network) (_ *replicas, err error) {
	program, err := exec.LookPath("etcd")
	if err != nil {
		s.omit("etcd is not installed, so its column is empty. Install the Debian package etcd-server, or etcd from conda-forge.")
		return nil, nil
	}

	r := &replicas{name: etcd}
	var listen, advertise, members []string
	for i := range 3 {
		client, errClient := ports.Addr()
		peer, errPeer := ports.Addr()
		relay, errRelay := network.To(peer)
		if err := errors.Join(errClient, errPeer, errRelay); err != nil {
			return nil, err
		}
		r.addrs = append(r.addrs, client)
		listen = append(listen, "http://"+peer)
		advertise = append(advertise, "http://"+relay)
		members = append(members, seqdserver.NodeID(i)+"="+advertise[i])
	}

	var nodes []*proc.Process
	r.stop = func() {
		for _, p := range nodes {
			_ = p.Stop(syscall.SIGKILL, 5*time.Second)
		}
	}
	for i, addr := range r.addrs {
		name := seqdserver.NodeID(i)
		p, err := proc.Start(exec.Command(program, "--name", name, "--data-dir", filepath.Join(dir, name),
			"--listen-client-urls", "http://"+addr, "--advertise-client-urls", "http://"+addr,
			"--listen-peer-urls", listen[i],
			"--initial-advertise-peer-urls", advertise[i], "--initial-cluster", strings.Join(members, ",")),
			syscall.SIGKILL, nil)
		if err != nil {
			r.stop()
			return nil, err
		}

		nodes, r.pids = append(nodes, p), append(r.pids, p.PID())
	}

	r.leader = func() (int, error) {
		for range seqdserver.Attempts() {
			if at := slices.IndexFunc(r.addrs, leadsEtcd); at >= 0 {
				return at, nil
			}
			if s.stopped.Load() {
				return 0, errStopped
			}
		}

		return 0, fmt.Errorf("etcd has elected no leader\n%s", nodes[0].Tail())
	}

	return r, nil
}

// leadsEtcd reports whether the etcd node with the given client address is the leader.
func leadsEtcd(addr string) bool {
	metrics, err := get("http://"+addr+"/metrics", 5*time.Second)
	return err == nil && strings.Contains(string(metrics), "\netcd_server_is_leader 1\n")
}
