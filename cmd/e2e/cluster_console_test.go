package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/browser"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// clusterConsole shows the consoles of a cluster in a browser that has the width of a phone.
type clusterConsole struct {
	*seqdserver.Cluster
	t       *testing.T
	browser *browser.Browser
	urls    []string
}

// await loads a node's console until the text of an element matches the pattern, and returns that text.
func (c clusterConsole) await(node int, query, selector, pattern string) (text string) {
	c.t.Helper()

	for range seqdserver.Attempts() {
		c.browser.Open(c.urls[node]+query, "light", 360)
		text = browser.Evaluate[string](c.browser, fmt.Sprintf("document.querySelector(%q).innerText", selector))
		text = strings.Join(strings.Fields(text), " ")
		if browser.Evaluate[bool](c.browser, "document.documentElement.scrollWidth > window.innerWidth") {
			c.t.Fatalf("the page is wider than the screen: %s", text)
		}
		if regexp.MustCompile(pattern).MatchString(text) {
			return text
		}
	}

	c.t.Fatalf("node %d: %s lacks %q: %s", node, selector, pattern, text)
	return ""
}

// obey runs the first statements of the summary on a node.
func (c clusterConsole) obey(node int, database string) {
	c.t.Helper()
	sql := browser.Evaluate[string](c.browser, `document.querySelector(".summary pre").innerText`)
	sqltest.Run(c.t, c.DSN(node)+"&dbname="+database, sql)
}

// TestClusterConsole asks each node what an operator would, and follows the advice.
func TestClusterConsole(t *testing.T) {
	t.Parallel()

	c := clusterConsole{t: t, browser: browser.Start(t),
		Cluster: startVotersWith(t, seqdserver.ClusterOptions{Args: []string{"--admin-listen", "127.0.0.1:0"}})}
	for _, n := range c.Nodes { // AdminAddr reads the end of the server log, so it must be called early.
		if n.AdminAddr() == "" {
			t.Fatal("the address of the admin port is unknown")
		}
		c.urls = append(c.urls, "http://"+n.AdminAddr()+"/console")
	}

	leader, err := c.Leader()
	must.OK(t, err)

	first, second := (leader+1)%3, (leader+2)%3
	long := strings.Repeat("w", 63)
	sqltest.Run(t, c.DSN(first), "CREATE DATABASE shop")
	sqltest.Run(t, c.DSN(first), "CREATE SEQUENCE "+long+
		"; DO $$ BEGIN FOR i IN 490..599 LOOP EXECUTE 'CREATE SEQUENCE s' || i; END LOOP; END $$")
	sqltest.Run(t, c.DSN(first)+"&dbname=shop",
		`CREATE TABLE "<b>'A  b" (id serial); SELECT setval(seqrelid, 2147483647) FROM pg_sequence`)

	c.await(second, "", "#backup", `^Last backup: none\.$`)
	seqdserver.RunForTest(t, "backup", "--node", c.Peer(first), filepath.Join(t.TempDir(), "backup"))

	for node := range c.Nodes {
		c.await(node, "?q=s5", "#sequences", `Showing 1 to 25 of 100 sequences\. .* s500 .* s524 `)
		c.await(node, "", "#backup", ` ago, on `+seqdserver.NodeID(first)+` \(.*\)\.$`)
		c.await(node, "?q=&warnings=on", "#sequences", `of 1 sequence\. .* ALTER TABLE shop\.`)
		c.await(node, "", ".summary", `^Sequence <b>'A b_id_seq in database shop is exhausted .* AS bigint;`)
	}

	c.obey(second, "shop")
	c.await(second, "", ".summary", "^Healthy")

	// An idle node has no rate of its own, but shows that of the sequence.
	busy := sqltest.Connect(t, c.DSN(first))
	seen := make(chan struct{})
	var load sync.WaitGroup
	load.Go(func() {
		for busy.TryExec("SELECT nextval('s490')") == nil {
			select {
			case <-seen:
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	})

	c.await(second, "", "main", `This node Values 0 per second .* s490 plain postgres · last value \S+ [1-9]\S* per`)
	close(seen)
	load.Wait()

	// The leader has no sessions. Calls of nextval wait behind an ALTER, which waits for a session on another node.
	root := sqltest.Connect(t, c.DSN(first)+"&application_name="+long)
	root.Exec("SELECT pg_advisory_lock(-42)")
	blocked := make(chan error, 9)
	block := func(node int, sql string) {
		conn := sqltest.Connect(t, c.DSN(node))
		go func() { blocked <- conn.TryExec(sql) }()
	}

	block(second, "ALTER SEQUENCE "+long+" CACHE 2; SELECT pg_advisory_xact_lock(-42)")
	c.await(leader, "", ".summary", `^1 session is blocked`)
	for i := range cap(blocked) - 1 {
		block([]int{first, second}[i%2], "SELECT nextval('"+long+"')")
	}

	for node := range c.Nodes {
		pid := root.PgConn().PID()
		text := c.await(node, "", "main", fmt.Sprintf(`UTC 9 sessions are blocked by session %d \(w+\) `+
			`It holds advisory lock -42\. The session belongs to role postgres in database postgres, `+
			`and has been idle for \d+ s\. To `+
			`.* Not shown: 4 more`, pid))
		if strings.Count(text, "pg_terminate_backend(") != strings.Count(text, fmt.Sprintf("backend(%d)", pid)) {
			t.Errorf("the advice names another session than %d: %s", pid, text)
		}
	}

	c.obey(second, "postgres")
	for range cap(blocked) {
		must.OK(t, <-blocked)
	}

	c.await(first, "?q=s490", "#sequences", `last value \S+ 0 per second`)

	// The first page after the failure must not claim a quorum, although the node may not have noticed yet.
	must.OK(t, errors.Join(c.Kill9(first), c.Kill9(second)))
	if text := c.await(leader, "", ".summary", ""); !strings.Contains(strings.ToLower(text), "no quorum") ||
		strings.Contains(text, "has a quorum") {
		t.Errorf("the leader has lost its followers, but says: %s", text)
	}

	c.await(leader, "?q=s599", "#sequences", `as last known to this node.* s599 `)
}
