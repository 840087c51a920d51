package outage

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/bouncer"
	"seqd/cmd/e2e/harness/faults"
	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/mount"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/netlab"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// The ports of a node in its network namespace.
const (
	sqlPort     = 5433
	clusterPort = 5533
	adminPort   = 9433
)

// smallDisk is the size of a disk that the test fills, in bytes.
const smallDisk = 24 << 20

// The names of the routes.
const (
	direct       = "direct"
	viaHAProxy   = "HAProxy"
	viaPgBouncer = "PgBouncer"
)

// site is a cluster in a network lab, in which one node is going to fail.
type site struct {
	*seqdserver.Cluster
	lab      *netlab.Lab
	tlsFlags []string // Flags for commands that connect to the cluster port.
	logs     []string // Paths of the server logs.
	ids      *ledger
	roles    faults.Roles
	faulty   int
	others   []int
}

func startSite(t *testing.T, lab *netlab.Lab, r row) *site {
	s := &site{lab: lab, ids: newLedger()}
	dir := t.TempDir()
	o := seqdserver.ClusterOptions{
		Nodes:   nodes,
		DataDir: dir,
		Args:    []string{"--admin-listen", fmt.Sprint("0.0.0.0:", adminPort), "--admin-remote"},
	}
	must.OK(t, o.PlaceIn(s.lab, dir))

	for i := range nodes {
		data := filepath.Join(dir, seqdserver.NodeID(i))
		log, err := os.Create(data + ".log")
		must.OK(t, err)
		t.Cleanup(func() { _ = log.Close() })

		o.Logs, s.logs = append(o.Logs, log), append(s.logs, log.Name())
		if r.smallDisks {
			mount.TmpfsForTest(t, data, fmt.Sprint("mode=700,size=", smallDisk))
		}
	}

	s.Cluster = seqdserver.ClusterForTest(t, o)
	s.tlsFlags = o.CommandArgs
	url := "postgres://postgres@" + s.Nodes[0].Addr()
	sqltest.Run(t, url+"/postgres", "CREATE DATABASE ids")
	sqltest.Run(t, url+"/ids", manual.Code(t, applicationsPage, "Preparing the sequence")[0])

	leader, err := s.Leader()
	must.OK(t, err)

	s.roles = faults.NewRoles(leader, 0)
	s.faulty = leader
	if r.role == follower {
		s.faulty = s.roles.Follower
	}

	s.others = []int{(s.faulty + 1) % nodes, (s.faulty + 2) % nodes}
	return s
}

// hosts returns the addresses of the nodes, with the faulty node first.
func (s *site) hosts() []string {
	return []string{s.lab.Addr(s.faulty), s.lab.Addr(s.others[0]), s.lab.Addr(s.others[1])}
}

// withHosts replaces the host names of the manual's configuration files.
func withHosts(t *testing.T, text string, hosts ...string) string {
	for i, host := range hosts {
		text = replace(t, text, fmt.Sprintf("db%d.example.org", i+1), host)
	}
	return text
}

// startClients starts the proxies and all programs, and waits until every program gets its IDs from the faulty node.
func (s *site) startClients(t *testing.T, programs []program) {
	for _, node := range s.others { // Otherwise HAProxy would spread the programs over all nodes.
		must.OK(t, s.lab.Refuse(node, sqlPort, s.lab.ClientAddr()))
	}

	recipes := manual.Blocks(manual.Section(t, "docs/clusters.md", "Clients and load balancers"))
	haproxy := s.startHAProxy(t, recipes[0].Commands)
	pgbouncer := bouncer.ForTest(t, haproxy, "transaction", 4, recipes[1].Commands...).Port
	loopback := []string{"127.0.0.1"}
	for _, r := range []route{
		{direct, s.hosts(), sqlPort},
		{viaHAProxy, loopback, haproxy},
		{viaPgBouncer, loopback, pgbouncer},
	} {
		all := r.name == direct || (r.name == viaHAProxy && measure)
		for _, p := range programs {
			if all || p.pooled {
				p.start(t, r, s.ids)
			}
		}

		if all {
			startColumnDefault(t, r, s.ids)
		}
	}

	s.ids.awaitIDs(t, "before the fault")
	must.OK(t, s.lab.Reopen())
}

// startHAProxy checks that the recipe loads without a warning, starts HAProxy with it, and returns the port.
func (s *site) startHAProxy(t *testing.T, recipe []string) int {
	port, err := ports.Reserve()
	must.OK(t, err)
	text := replace(t, withHosts(t, strings.Join(recipe, "\n")+"\n", s.hosts()...),
		"bind :5433", fmt.Sprint("bind 127.0.0.1:", port))
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	must.OK(t, os.WriteFile(file, []byte(text), 0o644))

	if out, err := exec.Command("haproxy", "-c", "-dW", "-f", file).CombinedOutput(); err != nil {
		t.Fatalf("HAProxy rejects the recipe or warns about it: %v\n%s", err, out)
	}

	startProcess(t, "HAProxy", exec.Command("haproxy", "-db", "-n", "200", "-f", file), nil)
	return port
}

// onFaulty returns a function that injects a fault of the harness into the faulty node.
func onFaulty(fault func(faults.Target) faults.Fault) func(*site, *testing.T) func() error {
	return func(s *site, t *testing.T) func() error {
		f := fault(func(faults.Roles) []int { return []int{s.faulty} })
		must.OK(t, f.Inject(s.Cluster, s.roles))
		return func() error { return f.Heal(s.Cluster, s.roles) }
	}
}

// partition cuts a node off from the others, beginning with its incoming packets.
func partition(node faults.Target) faults.Fault { return faults.Partition(faults.AllBut(node), node) }

// The following methods inject a fault, and return a function that repairs it.

func (s *site) closeClusterPort(t *testing.T) func() error {
	must.OK(t, s.lab.Refuse(s.faulty, clusterPort, s.hosts()[1:]...))
	return s.lab.Reopen
}

// hangDisk blocks every sync until strace exits. A busy node leaves its syncs to a kernel thread, so the writes to
// the Raft log block too.
func (s *site) hangDisk(t *testing.T) func() error {
	const syncs = "fsync,fdatasync,pwrite64"
	strace := startProcess(t, "strace", exec.Command("strace", "-qq", "-f", "-o", os.DevNull, "-e", "trace="+syncs,
		"-e", "inject="+syncs+":delay_enter=600s", "-p", strconv.Itoa(s.Nodes[s.faulty].PID())), nil)
	return func() error { return strace.Stop(syscall.SIGKILL, seqdserver.StopTimeout) }
}

func (s *site) fillDisk(t *testing.T) func() error {
	f, err := os.Create(filepath.Join(s.DataDir(s.faulty), "filler"))
	must.OK(t, err)
	defer f.Close()

	if _, err := f.Write(make([]byte, smallDisk)); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the disk: got %v, want ENOSPC", err)
	}

	return func() error { return os.Remove(f.Name()) }
}
