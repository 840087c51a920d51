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

// TestImageTags checks both lists of names in the archive. Podman and older versions of Docker read manifest.json, and
// containerd reads index.json.
func TestImageTags(t *testing.T) {
	var file bytes.Buffer
	r := &release{version: "1.2.3"}
	must.OK(t, artifact.WriteImages(&file, r.images("amd64", nil)))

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

	want := []string{
		"localhost/seqd:1.2.3", "localhost/seqd:latest", "localhost/seqd-test:1.2.3", "localhost/seqd-test:latest",
	}
	var manifest []struct {
		Config           string
		RepoTags, Layers []string
	}
	decode("manifest.json", &manifest)
	if len(manifest) != 2 || !slices.Equal(slices.Concat(manifest[0].RepoTags, manifest[1].RepoTags), want) {
		t.Fatalf("manifest.json has the images %v, want two with the names %v", manifest, want)
	}
	if !slices.Equal(manifest[0].Layers, manifest[1].Layers) {
		t.Errorf("the images do not share their layers: %v", manifest)
	}

	for i, entry := range []string{"docker-entrypoint.sh", "test-entrypoint.sh"} {
		var image struct{ Config artifact.Run }
		decode(manifest[i].Config, &image)
		if got := image.Config.Entrypoint; !slices.Equal(got, []string{"/usr/local/bin/" + entry}) {
			t.Errorf("%s has the entry point %q, want %s", manifest[i].RepoTags[0], got, entry)
		}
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
