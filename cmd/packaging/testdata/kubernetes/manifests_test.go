// Package types decodes the manifests into the Kubernetes API types. It is a separate module because those types
// need eighteen modules that seqd does not otherwise use, and take 40 s to compile.
package types

import (
	"bytes"
	"os"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"
)

// TestManifestsAreStrict decodes each object into its API type and rejects unknown fields.
func TestManifestsAreStrict(t *testing.T) {
	var documents [][]byte
	for _, name := range []string{"seqd.yaml", "backup.yaml", "maintenance.yaml"} {
		text, err := os.ReadFile("../../../../examples/kubernetes/" + name)
		if err != nil {
			t.Fatal(err)
		}
		documents = append(documents, bytes.Split(text, []byte("\n---\n"))...)
	}

	kinds := map[string]func() any{
		"v1 Service":                    func() any { return new(corev1.Service) },
		"v1 Pod":                        func() any { return new(corev1.Pod) },
		"v1 PersistentVolumeClaim":      func() any { return new(corev1.PersistentVolumeClaim) },
		"batch/v1 CronJob":              func() any { return new(batchv1.CronJob) },
		"policy/v1 PodDisruptionBudget": func() any { return new(policyv1.PodDisruptionBudget) },
		"apps/v1 StatefulSet":           func() any { return new(appsv1.StatefulSet) },
	}

	seen := map[string]int{}
	for _, document := range documents {
		var head struct{ APIVersion, Kind string }
		if err := yaml.Unmarshal(document, &head); err != nil {
			t.Fatal(err)
		}

		kind := head.APIVersion + " " + head.Kind
		if kinds[kind] == nil {
			t.Fatalf("an object of the kind %q", kind)
		}

		seen[kind]++
		object := kinds[kind]()
		if err := yaml.UnmarshalStrict(document, object); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
		if set, ok := object.(*appsv1.StatefulSet); ok {
			checkReferences(t, set)
		}
	}

	if len(seen) != len(kinds) || seen["v1 Service"] != 2 {
		t.Errorf("objects: %v", seen)
	}
}

// checkReferences checks that names of volumes and ports refer to ones that exist, which decoding cannot detect.
func checkReferences(t *testing.T, set *appsv1.StatefulSet) {
	t.Helper()

	volumes, ports := map[string]bool{}, map[string]bool{}
	for _, v := range set.Spec.Template.Spec.Volumes {
		volumes[v.Name] = true
	}

	for _, v := range set.Spec.VolumeClaimTemplates {
		volumes[v.Name] = true
	}

	container := set.Spec.Template.Spec.Containers[0]
	for _, m := range container.VolumeMounts {
		if !volumes[m.Name] {
			t.Errorf("no volume %s", m.Name)
		}
	}

	for _, p := range container.Ports {
		ports[p.Name] = true
	}

	for _, probe := range []*corev1.Probe{container.StartupProbe, container.LivenessProbe, container.ReadinessProbe} {
		if probe == nil || !ports[probe.HTTPGet.Port.StrVal] {
			t.Errorf("a probe without a port: %v", probe)
		}
	}

	for name, value := range set.Spec.Selector.MatchLabels {
		if set.Spec.Template.Labels[name] != value {
			t.Errorf("the pods lack the label %s", name)
		}
	}
}
