package install

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
)

const (
	unit     = "/usr/lib/systemd/system/seqd.service"
	settings = "/etc/seqd/seqd.yaml"
	// operator is the ID of the unprivileged user who types the commands, and home is that user's directory.
	operator = 4321
	home     = "/home/seqd-operator"
	// waitLimit limits every wait. It is long because the machine that runs the tests may be busy.
	waitLimit = 2 * time.Minute
)

// addresses replaces the host names of the manual. The addresses exist only in the site's own network.
var addresses = strings.NewReplacer("db.example.org", "192.0.2.1", "db1.example.org", "192.0.2.1",
	"db2.example.org", "192.0.2.2", "db3.example.org", "192.0.2.3", "pg.example.org", "192.0.2.254",
	"_amd64.deb", "_"+runtime.GOARCH+".deb")

// site is a network of machines on which the commands of the manual are run as written. The test always
// stands in for scp. On a machine that was not booted, it also stands in for sudo, apt and systemd.
type site struct {
	t      *testing.T
	deb    string
	client *host   // The client's network namespace also holds the bridge.
	nodes  []*host // db1, db2 and db3.
	made   int     // Number of machines so far, which makes the names of network links unique.

	database string // The database that has the sequence orders.
}

// host is a machine of a site.
type host struct {
	*machine
	name, link string
	shared     string   // The directory that a machine without systemd sees as /mnt.
	service    *service // The running service of a machine without systemd.
}

func newSite(t *testing.T, deb string) *site {
	s := &site{t: t, deb: deb, database: "postgres"}
	s.client = s.newHost("a client", false)
	s.ip(s.client, "link add bridge0 type bridge", "address add 192.0.2.254/24 dev bridge0", "link set bridge0 up")
	return s
}

func (s *site) newHost(name string, wantSystemd bool) *host {
	t, h, like := s.t, &host{name: name}, os.Getenv(freshEnv)
	why := errors.New(freshEnv + " is not set (make packages-check sets it)")
	if like == "" {
		like = "/"
	} else if wantSystemd {
		h.machine, why = boot(t, like)
	}

	if h.machine == nil {
		h.shared = t.TempDir()
		must.OK(t, os.Chmod(h.shared, 0o755))
		h.machine = newMachine(t, like, ownNetwork, mount{h.shared, "/mnt"})
		if wantSystemd && (s.made == 1 || like != "/") {
			fmt.Fprintf(os.Stderr,
				"\n*** %s NOTE: not using systemd-nspawn, so the test stands in for systemd, sudo and apt: %v ***\n\n",
				t.Name(), why)
		}
	}

	s.made++
	h.run(t, "sh",
		"-ec", `echo "seqd-operator:x:$1:$1::$2:/bin/sh" >>/etc/passwd; echo 'seqd-operator:*:1::::::' >>/etc/shadow
		mkdir -p "$2/dist" /etc/sudoers.d; chown -R "$1" "$2"
		printf 'Defaults !fqdn\nseqd-operator ALL=(ALL) NOPASSWD: ALL\n' >/etc/sudoers.d/seqd-operator`,
		"sh", strconv.Itoa(operator), home)

	return h
}

// provide sets up node n (from 1) as a new machine, with the package in the operator's directory.
func (s *site) provide(n int) {
	h := s.newHost(fmt.Sprint("db", n), true)
	h.link = fmt.Sprint("port", s.made)
	s.ip(s.client, fmt.Sprintf("link add %s type veth peer name eth0 netns %d", h.link, h.holder.Process.Pid),
		"link set "+h.link+" master bridge0 up")

	// A replacement machine has the same hardware address, so that no ARP entry becomes stale.
	s.ip(h, fmt.Sprintf("link set eth0 address 02:00:00:00:00:%02d up", n),
		fmt.Sprintf("address add 192.0.2.%d/24 dev eth0", n))
	content, err := os.ReadFile(s.deb)
	must.OK(s.t, err)
	s.put(h, "dist/"+filepath.Base(s.deb), content)

	if n > len(s.nodes) {
		s.nodes = append(s.nodes, nil)
	}

	s.nodes[n-1] = h
}

// ip runs commands of ip(8) in a machine's network.
func (s *site) ip(h *host, commands ...string) {
	cmd := exec.Command("nsenter", fmt.Sprintf("--net=/proc/%d/ns/net", h.holder.Process.Pid), "ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("ip %q: %v\n%s", commands, err, out)
	}
}

// put writes a file in the operator's directory.
func (s *site) put(h *host, name string, content []byte) {
	cmd := h.shell(operator, "cat >"+name)
	cmd.Stdin = bytes.NewReader(content)
	must.OK(s.t, cmd.Run())
}

// shell returns a command that runs a line in the operator's directory.
func (h *host) shell(user int, line string) *exec.Cmd {
	cmd := h.command(user, "sh", "-c", "cd "+home+" || exit; "+line)
	cmd.Env = append([]string{"HOME=" + home}, environment...)
	if user == operator { // sudo resets the environment.
		cmd.Env = append(cmd.Env, "PGPASSWORD=a long one")
	}
	return cmd
}

// typed returns the command for a line that the operator types.
func (h *host) typed(prefix, line string) *exec.Cmd {
	if rest, sudo := strings.CutPrefix(line, "sudo "); sudo && h.init == 0 {
		cmd := h.shell(0, prefix+rest)
		cmd.Env = append(cmd.Env, "HOME=/root", "SUDO_COMMAND="+rest)
		return cmd
	}
	if strings.Contains(line, "| sudo ") && h.init == 0 {
		return h.shell(0, prefix+strings.ReplaceAll(line, "| sudo ", "| "))
	}

	return h.shell(operator, prefix+line)
}

// follow runs the commands of one section of a page.
func (s *site) follow(page, heading string) {
	s.t.Log(heading)
	s.play(section(s.t, page, heading))
}

func section(t *testing.T, page, heading string) []manual.Block {
	return manual.Blocks(addresses.Replace(manual.Section(t, page, heading)))
}

func (s *site) play(blocks []manual.Block) {
	for _, block := range blocks {
		for _, h := range s.hosts(cmp.Or(block.Where, "db1")) {
			for i, line := range block.Commands {
				if block.Shown[i] == "" {
					s.enter(h, line)
				} else {
					s.expect(h, line, block.Shown[i])
				}
			}
		}
	}
}

// hosts returns the machines that the comment before a block of commands names.
func (s *site) hosts(where string) (hosts []*host) {
	for _, h := range append([]*host{s.client}, s.nodes...) {
		if (where == everyMachine && h != s.client) || strings.Contains(where, h.name) {
			hosts = append(hosts, h)
		}
	}

	if len(hosts) == 0 {
		s.t.Fatalf("no machine matches %q", where)
	}

	return hosts
}

// settingsNotice matches the lines in which a command reports which settings and user it has chosen. The
// pages omit them.
var settingsNotice = regexp.MustCompile(`(?m)^seqd: (using .* /etc/seqd/seqd.yaml|writing files as user .*)\n`)

// expect runs a line whose output the page shows. It repeats the checks of a cluster's state, as an operator would.
func (s *site) expect(h *host, line, shown string) {
	check := func(out string) error {
		return manual.CheckOutput(line, shown, settingsNotice.ReplaceAllString(out, ""))
	}
	if line != "sudo seqd health" && !strings.HasPrefix(line, "sudo seqd cluster status") {
		must.OK(s.t, check(s.output(h, line)))
		return
	}
	if line == "sudo seqd cluster status" {
		s.awaitCluster(h) // The comparison of the wording ignores roles and lag.
	}

	s.await(func() error {
		out, err := h.typed("", line).CombinedOutput()
		if err != nil && !strings.HasPrefix(shown, "unavailable:") && !strings.HasPrefix(shown, "degraded:") {
			return fmt.Errorf("%s: %w\n%s", line, err, out)
		}
		return check(string(out))
	})
}

// enter runs one line of the page, which must succeed.
func (s *site) enter(h *host, line string) {
	t := s.t
	action, isSystemctl := strings.CutPrefix(line, "sudo systemctl ")
	switch {
	case strings.Contains(line, "scp "):
		for pair := range strings.Lines(s.output(h, `scp() { echo "$@"; }; `+line)) {
			s.copy(h, strings.Fields(pair))
		}
	case line == "sudo seqd cluster status": // The page says to repeat this command.
		s.awaitCluster(h)
	case h.init == 0 && strings.HasPrefix(line, "sudo apt install "):
		s.output(h, strings.Replace(line, "apt install", dpkg+" --install", 1))
		h.service = startService(t, h.machine, h.shared, unit)
	case h.init == 0 && line == "sudo systemctl reload seqd":
		must.OK(t, signal(h.service.process, syscall.SIGHUP))
	case h.init == 0 && isSystemctl:
		if h.service.running && (action == "stop seqd" || action == "restart seqd") {
			h.service.stop(t)
		}
		if action != "stop seqd" {
			h.service = startService(t, h.machine, h.shared, unit)
		}
	default:
		s.output(h, line)
	}
}

// dpkg omits the triggers, which would index all manual pages of the machine.
const dpkg = "dpkg --no-triggers --force-unsafe-io"

// output runs a line that must succeed, and returns what it prints.
func (s *site) output(h *host, line string) string {
	s.t.Helper()
	out, err := h.typed("", line).CombinedOutput()
	if err != nil || strings.Contains(string(out), "seqd: warning") {
		s.t.Fatalf("%s on %s: %v\n%s%s", line, h.name, err, out, s.logs())
	}
	return string(out)
}

// copy does what scp would do with two arguments.
func (s *site) copy(h *host, args []string) {
	locate := func(arg string) (*host, string) {
		if remote, ok := strings.CutPrefix(arg, "192.0.2."); ok {
			return s.nodes[remote[0]-'1'], remote[2:]
		}
		return h, arg
	}

	from, source := locate(args[0])
	to, target := locate(args[1])
	if target == "." {
		target = filepath.Base(source)
	}

	s.put(to, target, []byte(s.output(from, "cat "+source)))
}

// voter matches the line of "seqd cluster status" for a voter that has no lag.
var voter = regexp.MustCompile(`(?m)^\S+ +192\.0\.2\.(\d):5533 +(leader|voter) +0 `)

// awaitCluster waits until all nodes are voters, and returns the leader.
func (s *site) awaitCluster(h *host) (leader *host) {
	s.await(func() error {
		out, err := h.typed("", "sudo seqd cluster status").CombinedOutput()
		found := voter.FindAllStringSubmatch(string(out), -1)
		for _, m := range found {
			if m[2] == "leader" && len(found) == len(s.nodes) {
				leader = s.nodes[m[1][0]-'1']
				return err
			}
		}

		return fmt.Errorf("the cluster is incomplete (%v):\n%s", err, out)
	})

	return leader
}

// unplug disconnects a machine from the network, or connects it again.
func (s *site) unplug(h *host, unplugged bool) {
	s.ip(s.client, "link set "+h.link+map[bool]string{true: " down", false: " up"}[unplugged])
}

// logs returns the end of each node's server log.
func (s *site) logs() (all string) {
	for _, h := range s.nodes {
		all += "\n--- " + h.name + "\n"
		if h.init != 0 {
			out, _ := h.command(0, "journalctl", "--unit", "seqd", "--lines", "30").CombinedOutput()
			all += string(out)
		} else if h.service != nil {
			all += h.service.process.Tail()
		}
	}

	return all
}

// await retries until try succeeds. After a timeout, it fails the test and shows the logs of all hosts.
func (s *site) await(try func() error) {
	s.t.Helper()
	if err := sqltest.Retry(waitLimit, try); err != nil {
		s.t.Fatal(err, s.logs())
	}
}
