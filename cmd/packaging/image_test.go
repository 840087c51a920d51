package main

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"slices"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/packaging/artifact"
)

// TestImageTags checks both lists of names in an image. Podman and older versions of Docker read manifest.json, and
// containerd reads index.json.
func TestImageTags(t *testing.T) {
	var file bytes.Buffer
	r := &release{version: "1.2.3"}
	must.OK(t, artifact.WriteImage(&file, r.image("amd64", nil)))

	decode := func(name string, into any) {
		for archive := tar.NewReader(bytes.NewReader(file.Bytes())); ; {
			h, err := archive.Next()
			must.OK(t, err)
			if h.Name == name {
				must.OK(t, json.NewDecoder(archive).Decode(into))
				return
			}
		}
	}

	want := []string{"localhost/seqd:1.2.3", "localhost/seqd:latest"}
	var manifest []struct{ RepoTags []string }
	decode("manifest.json", &manifest)
	if len(manifest) != 1 || !slices.Equal(manifest[0].RepoTags, want) {
		t.Errorf("manifest.json has the images %v, want one with the names %v", manifest, want)
	}

	var index struct {
		Manifests []struct{ Annotations map[string]string }
	}
	decode("index.json", &index)

	var names []string
	for _, m := range index.Manifests {
		names = append(names, m.Annotations["io.containerd.image.name"])
	}

	if !slices.Equal(names, want) {
		t.Errorf("index.json has the names %v, want %v", names, want)
	}
}
