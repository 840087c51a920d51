package outage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/faults"
	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/netlab"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// probeTimeout limits each question to a node. An answer that takes longer counts as none.
const probeTimeout = 3 * time.Second

// state is what every signal of a node must report.
type state struct {
	node     int
	serves   bool // The node can allocate values.
	silent   bool // The node's process is dead or frozen.
	degraded bool // Some node cannot allocate values.
}

// checkSignals checks that a client gets IDs from every node except the failed one, and that every signal says the
// same. The argument failure is nil after the repair.
func (s *site) checkSignals(t *testing.T, failure *failure, timeout time.Duration) {
	t.Helper()

	err := faults.Concurrently([]int{0, 1, 2}, func(node int) (err error) {
		want := state{node: node, degraded: failure != nil, serves: failure == nil || node != s.faulty}
		want.silent = !want.serves && failure.silent
		checks := []func(state) error{s.checkClient, s.checkReadyz, s.checkHealth}
		if !want.silent {
			checks = append(checks, s.checkGauges, s.checkStatus, s.checkConsole, s.checkLog)
		}

		for _, check := range checks {
			if failed := sqltest.Retry(timeout, func() error { return check(want) }); failed != nil {
				err = errors.Join(err, fmt.Errorf("%s, want %+v: %w", seqdserver.NodeID(node), want, failed))
			}
		}

		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// checkClient asks the node for an ID, as a driver with the manual's options does.
func (s *site) checkClient(want state) error {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()

	conn, err := pgx.Connect(ctx, fmt.Sprintf("host=%s port=%d dbname=ids user=app target_session_attrs=read-write",
		s.lab.Addr(want.node), sqlPort))
	if err != nil {
		if want.serves || (!want.silent && !strings.Contains(err.Error(), "read only")) {
			return err
		}
		return nil
	}

	defer conn.Close(ctx)

	if !want.serves {
		return errors.New("a login with target_session_attrs=read-write succeeds")
	}

	var id int64
	if err = conn.QueryRow(ctx, "SELECT nextval('orders')").Scan(&id); err == nil {
		s.ids.add(caller{direct, "probe"}, id)
	}

	return err
}

// admin requests a path from the admin port, as root on the node's machine.
func (s *site) admin(node int, path string) (status int, body string, err error) {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return s.lab.DialLocal(ctx, node, adminPort) }
	return get(&http.Transport{DialContext: dial, DisableKeepAlives: true},
		fmt.Sprint("http://127.0.0.1:", adminPort, path))
}

func get(transport http.RoundTripper, url string) (status int, body string, err error) {
	r, err := (&http.Client{Transport: transport, Timeout: probeTimeout}).Get(url)
	if err != nil {
		return 0, "", err
	}
	defer r.Body.Close()

	text, err := io.ReadAll(r.Body)
	return r.StatusCode, string(text), err
}

func (s *site) checkReadyz(want state) error {
	status, body, err := s.admin(want.node, "/readyz")
	if (err != nil) != want.silent || (status == http.StatusOK) != want.serves {
		return fmt.Errorf("/readyz: status %d, body %q, error %v", status, body, err)
	}
	return nil
}

var (
	unavailableGauge = regexp.MustCompile(`(?m)^seqd_unavailable\{.*\} 1$`)
	leaderGauge      = regexp.MustCompile(`(?m)^seqd_raft_leader 1$`)
)

func (s *site) checkGauges(want state) error {
	_, body, err := s.admin(want.node, "/metrics")
	reason := unavailableGauge.FindString(body)
	leads := leaderGauge.MatchString(body)
	if err != nil || (reason == "") != want.serves || (leads && !want.serves) {
		return fmt.Errorf("/metrics: reason %q, leader %v, error %v", reason, leads, err)
	}
	return nil
}

// command prepares a seqd command that connects to the cluster port of a node.
func (s *site) command(ctx context.Context, node int, args ...string) *exec.Cmd {
	return seqdserver.Cmd(ctx, slices.Concat(args, []string{"--node", s.Peer(node)}, s.tlsFlags)...)
}

func (s *site) checkHealth(want state) error {
	ctx, cancel := context.WithTimeout(context.Background(), seqdserver.StartTimeout)
	defer cancel()

	cmd := s.command(ctx, want.node, "health")
	status := 0
	switch {
	case !want.serves:
		status = 2
	case want.degraded:
		status = 1
	}

	if want.silent {
		cmd.Args = append(cmd.Args, "--timeout", "1s")
	}
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != status {
		return fmt.Errorf("seqd health: want exit status %d, got %v: %s", status, err, out)
	}

	return nil
}

// checkStatus checks the node's own entry, and on a working node also the entries of the others.
func (s *site) checkStatus(want state) error {
	ctx, cancel := context.WithTimeout(context.Background(), seqdserver.StartTimeout)
	defer cancel()

	out, err := s.command(ctx, want.node, "cluster", "status", "--json").Output()
	var status struct {
		Nodes []struct {
			ID      string
			Serving bool // null, for a node that does not respond, counts as false.
		}
	}
	if err = errors.Join(err, json.Unmarshal(out, &status)); err != nil || len(status.Nodes) != nodes {
		return fmt.Errorf("seqd cluster status: error %v, output %s", err, out)
	}

	for _, n := range status.Nodes {
		failed := want.degraded && n.ID == seqdserver.NodeID(s.faulty)
		if n.Serving == failed && (want.serves || failed) {
			return fmt.Errorf("seqd cluster status is wrong about %s: %s", n.ID, out)
		}
	}

	return nil
}

var pageTitle = regexp.MustCompile(`<title>.*</title>`)

func (s *site) checkConsole(want state) error {
	status, page, err := s.admin(want.node, "/console")
	title := pageTitle.FindString(page) // It repeats the headline.
	healthy := strings.Contains(title, "Healthy")
	unavailable := strings.Contains(title, "This node cannot serve clients")
	if status != http.StatusOK || unavailable == want.serves || (healthy && want.degraded) {
		return fmt.Errorf("/console: status %d, title %q, error %v", status, title, err)
	}

	return nil
}

// checkLog checks the last message about availability since the node started.
func (s *site) checkLog(want state) error {
	text, err := os.ReadFile(s.logs[want.node])
	log := string(text)
	available := max(strings.LastIndex(log, "ready:"), strings.LastIndex(log, "cluster available again"))
	unavailable := strings.LastIndex(log, "cluster unavailable") > available
	if err != nil || unavailable == want.serves {
		return fmt.Errorf("server log: unavailable %v, error %v", unavailable, err)
	}

	return nil
}

// prometheus is the URL of a Prometheus server.
type prometheus string

// startPrometheus starts Prometheus with the shipped configuration and rules. Only the durations are shortened.
func startPrometheus(t *testing.T, lab *netlab.Lab) prometheus {
	const shipped = "examples/monitoring/"
	dir := t.TempDir()
	addr := ports.AddrForTest(t)
	config := withHosts(t, seqdserver.Sources(t, manual.Path(t, shipped+"prometheus.yml")),
		lab.Addr(0), lab.Addr(1), lab.Addr(2))
	config = replace(t, config, "scrape_interval: 15s", "scrape_interval: 2s")
	rules := seqdserver.Sources(t, manual.Path(t, shipped+"seqd.rules.yml"))
	rules = replace(t, rules, "interval: 10s", "interval: 1s")
	rules = regexp.MustCompile(`for: (\d+s|1m)\b`).ReplaceAllString(rules, "for: 2s")
	must.OK(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600))
	must.OK(t, os.WriteFile(filepath.Join(dir, "seqd.rules.yml"), []byte(rules), 0o600))
	startProcess(t, "Prometheus", exec.Command("prometheus", "--config.file", filepath.Join(dir, "prometheus.yml"),
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", addr, "--log.level", "warn"), nil)

	return prometheus("http://" + addr)
}

// await waits until a query has a result.
func (p prometheus) await(t *testing.T, query string) {
	t.Helper()

	must.OK(t, sqltest.Retry(seqdserver.StartTimeout, func() error {
		_, body, err := get(&http.Transport{DisableKeepAlives: true},
			string(p)+"/api/v1/query?query="+url.QueryEscape(query))
		if !strings.Contains(body, `"value":`) {
			return fmt.Errorf("no result from Prometheus for %s: error %v, response %s", query, err, body)
		}
		return nil
	}))
}

// awaitQuiet waits until Prometheus has scraped all nodes, and no alert is firing.
func (p prometheus) awaitQuiet(t *testing.T) {
	t.Helper()
	p.await(t, fmt.Sprintf(`count(seqd_info) == %d unless count(ALERTS{alertstate="firing"})`, nodes))
}

// awaitAlert waits until an alert that names the faulty node is firing.
func (p prometheus) awaitAlert(t *testing.T, s *site, f failure) {
	t.Helper()

	instance := fmt.Sprint(s.lab.Addr(s.faulty), ":", adminPort)
	query := fmt.Sprintf(`ALERTS{alertstate="firing", alertname="SeqdNodeUnavailable", instance=%q}`, instance)
	if f.silent {
		const away = `ALERTS{alertstate="firing", alertname="SeqdNodeAway", `
		query = fmt.Sprintf(`%snode=%q} or %[1]sinstance=%[3]q, node=""}`, away, seqdserver.NodeID(s.faulty), instance)
	}

	p.await(t, query)
}
