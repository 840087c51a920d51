package install

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.yaml.in/yaml/v3"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/image/shell"
)

const kubernetesPage = "docs/kubernetes.md"

// manifest holds the fields of a Kubernetes object that the tests read.
type manifest struct {
	Kind     string
	Metadata struct {
		Name   string
		Labels map[string]string
	}
	Spec struct {
		podSpec `yaml:",inline"` // Set only in a Pod.

		PodManagementPolicy string `yaml:"podManagementPolicy"`
		UpdateStrategy      any    `yaml:"updateStrategy"`

		Template    *manifest
		JobTemplate *manifest `yaml:"jobTemplate"`
	}
}

type podSpec struct {
	EnableServiceLinks *bool `yaml:"enableServiceLinks"`
	SecurityContext    struct {
		RunAsUser int `yaml:"runAsUser"`
	} `yaml:"securityContext"`
	Affinity struct {
		PodAntiAffinity struct {
			Required []struct {
				TopologyKey   string `yaml:"topologyKey"`
				LabelSelector struct {
					MatchLabels map[string]string `yaml:"matchLabels"`
				} `yaml:"labelSelector"`
			} `yaml:"requiredDuringSchedulingIgnoredDuringExecution"`
		} `yaml:"podAntiAffinity"`
	}
	Containers []struct {
		Image          string
		Command, Args  []string
		WorkingDir     string `yaml:"workingDir"`
		Env            []variable
		StartupProbe   probe `yaml:"startupProbe"`
		LivenessProbe  probe `yaml:"livenessProbe"`
		ReadinessProbe probe `yaml:"readinessProbe"`
		Lifecycle      struct {
			PreStop struct {
				Exec struct{ Command []string }
			} `yaml:"preStop"`
		}
		VolumeMounts []struct {
			Name string
			Path string `yaml:"mountPath"`
		} `yaml:"volumeMounts"`
	}
}

type variable struct {
	Name, Value string
	ValueFrom   struct {
		SecretKeyRef struct{ Name, Key string } `yaml:"secretKeyRef"`
	} `yaml:"valueFrom"`
}

type probe struct {
	HTTPGet struct{ Path string } `yaml:"httpGet"`
}

// decodeObjects returns the objects of a YAML stream by their kind.
func decodeObjects(in io.Reader) (map[string]manifest, error) {
	objects := map[string]manifest{}
	for documents := yaml.NewDecoder(in); ; {
		var m manifest
		err := documents.Decode(&m)
		if errors.Is(err, io.EOF) {
			return objects, nil
		}
		if err != nil {
			return nil, err
		}

		objects[m.Kind] = m
	}
}

// readObjects returns the objects of a file in examples/kubernetes by their kind.
func readObjects(t *testing.T, name string) map[string]manifest {
	t.Helper()
	text := seqdserver.Sources(t, manual.Path(t, "examples/kubernetes/"+name))
	objects, err := decodeObjects(strings.NewReader(text))
	must.OK(t, err)
	return objects
}

// statefulSet returns the StatefulSet of the Kubernetes manifests.
func statefulSet(t *testing.T) manifest {
	t.Helper()
	return readObjects(t, "seqd.yaml")["StatefulSet"]
}

// shippedPods returns the pods of the servers, of a maintenance and of a backup.
func shippedPods(t *testing.T) (server, maintenance, backup manifest) {
	t.Helper()
	set := statefulSet(t)
	job := readObjects(t, "backup.yaml")["CronJob"].Spec.JobTemplate
	return *set.Spec.Template, readObjects(t, "maintenance.yaml")["Pod"], *job.Spec.Template
}

// TestOnlyServersHaveTheirLabel checks that no other pod joins the services or the disruption budget, and that a
// command that selects the servers' claims leaves the backups alone.
func TestOnlyServersHaveTheirLabel(t *testing.T) {
	const label = "app.kubernetes.io/name"
	server, maintenance, backup := shippedPods(t)
	claim := readObjects(t, "backup.yaml")["PersistentVolumeClaim"]

	for name, other := range map[string]manifest{"maintenance": maintenance, "backup": backup, "claim": claim} {
		if got := other.Metadata.Labels[label]; got == "" || got == server.Metadata.Labels[label] {
			t.Errorf("%s: the label is %q, want one that differs from the servers'", name, got)
		}
	}
}

// TestPodsAvoidServers checks that two servers never share a machine, and that a maintenance pod never runs at the
// same time as a server.
func TestPodsAvoidServers(t *testing.T) {
	server, maintenance, _ := shippedPods(t)

	for key, pod := range map[string]manifest{"kubernetes.io/hostname": server, "kubernetes.io/os": maintenance} {
		rules := pod.Spec.Affinity.PodAntiAffinity.Required
		if len(rules) != 1 || rules[0].TopologyKey != key {
			t.Fatalf("got the required rules %+v, want one for %s", rules, key)
		}
		if got := rules[0].LabelSelector.MatchLabels; !maps.Equal(got, server.Metadata.Labels) {
			t.Errorf("the rule for %s selects %v, want the servers", key, got)
		}
	}
}

// TestPodsNameThisVersion checks the images in the manifests and in the manual. Without a version, an upgrade would
// replace no pod, and a restart could upgrade one.
func TestPodsNameThisVersion(t *testing.T) {
	want := version(t)
	server, maintenance, backup := shippedPods(t)
	for _, pod := range []manifest{server, maintenance, backup} {
		if got := pod.Spec.Containers[0].Image; !strings.HasSuffix(got, "/seqd:"+want) {
			t.Errorf("the image is %s, want the tag %s", got, want)
		}
	}

	commands := manual.Code(t, kubernetesPage, "Installing")[0]
	for _, got := range regexp.MustCompile(`seqd[:-](\d[\d.]*)`).FindAllStringSubmatch(commands, -1) {
		if got[1] != want {
			t.Errorf("%s has %s, want the version %s", kubernetesPage, got[0], want)
		}
	}
}

// TestPodsHaveNoServiceLinks checks that the service seqd does not add variables such as SEQD_PORT to a pod.
func TestPodsHaveNoServiceLinks(t *testing.T) {
	server, maintenance, backup := shippedPods(t)
	for _, pod := range []manifest{server, maintenance, backup} {
		if links := pod.Spec.EnableServiceLinks; links == nil || *links {
			t.Errorf("the pod with the labels %v has service links", pod.Metadata.Labels)
		}
	}
}

// TestPodConnectionString checks that the manual's string names a database. The default would be the user's name.
func TestPodConnectionString(t *testing.T) {
	text := regexp.MustCompile("`host=seqd [^`]*`").FindString(manual.Section(t, kubernetesPage, "Installing"))
	if !strings.Contains(text, " dbname=postgres ") {
		t.Errorf("the connection string is %q, want one with the database postgres", text)
	}
}

// TestComposeNeedsNoVariable checks that each variable has a default. Compose expands them for every command, so a
// required one would make "docker compose kill" and "down" fail in a shell that lacks it.
func TestComposeNeedsNoVariable(t *testing.T) {
	text := seqdserver.Sources(t, manual.Path(t, "examples/compose/compose.yaml"))
	os.Expand(text, func(reference string) string {
		if !strings.Contains(reference, ":-") {
			t.Errorf("${%s} has no default", reference)
		}
		return ""
	})
}

// TestPodListensOnIPv6 checks that no port is limited to IPv4, as it would be with the host 0.0.0.0.
func TestPodListensOnIPv6(t *testing.T) {
	set := statefulSet(t)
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
	set := statefulSet(t)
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
