package install

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.yaml.in/yaml/v3"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/image/shell"
)

// readManifests returns the StatefulSet and the authentication rules of the Kubernetes manifests.
func readManifests(t *testing.T) (set manifest, rules string) {
	t.Helper()

	file, err := os.Open(filepath.Join(repository(t), "examples/kubernetes/seqd.yaml"))
	must.OK(t, err)
	defer file.Close()

	for documents := yaml.NewDecoder(file); ; {
		var m manifest
		err := documents.Decode(&m)
		if errors.Is(err, io.EOF) {
			return set, rules
		}

		must.OK(t, err)
		switch m.Kind {
		case "ConfigMap":
			rules = m.Data["pg_hba.conf"]
		case "StatefulSet":
			set = m
		}
	}
}

// TestPodRequiresPasswordOverTCP checks that no address is trusted, because a sidecar proxy connects from 127.0.0.1.
func TestPodRequiresPasswordOverTCP(t *testing.T) {
	_, rules := readManifests(t)
	if !strings.Contains(rules, "hostssl") {
		t.Fatalf("the rules accept no TCP connection:\n%s", rules)
	}

	for rule := range strings.Lines(rules) {
		if f := strings.Fields(rule); f[0] != "local" && f[len(f)-1] != "scram-sha-256" {
			t.Errorf("this rule requires no password: %s", rule)
		}
	}
}

// TestPodListensOnIPv6 checks that no port is limited to IPv4, as it would be with the host 0.0.0.0.
func TestPodListensOnIPv6(t *testing.T) {
	set, _ := readManifests(t)
	ports := 0
	for _, v := range set.Spec.Template.Spec.Containers[0].Env {
		if strings.HasSuffix(v.Name, "_LISTEN") {
			ports++
			if !strings.HasPrefix(v.Value, ":") {
				t.Errorf("%s is %s, want an address without a host", v.Name, v.Value)
			}
		}
	}

	if ports != 3 {
		t.Errorf("the manifest sets %d addresses, want 3", ports)
	}
}

// TestPreStop runs the preStop hook in the image's shell, without access to this machine's programs.
func TestPreStop(t *testing.T) {
	set, _ := readManifests(t)
	command := set.Spec.Template.Spec.Containers[0].Lifecycle.PreStop.Exec.Command
	if len(command) == 0 || command[0] != "/bin/sh" {
		t.Fatalf("the preStop hook is %q, want a command of /bin/sh", command)
	}

	t.Setenv("PATH", t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		began := time.Now()
		status := shell.Run(context.Background(), command[1:], nil, &out, &out)
		if took := time.Since(began); status != 0 || took != 5*time.Second {
			t.Errorf("the hook exited with status %d after %v, want 0 after 5s: %s", status, took, &out)
		}
	})
}
