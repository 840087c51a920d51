package artifact

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"time"
)

// Images describes container images that share their only layer.
type Images struct {
	Runs         map[string]Run // The settings of each image, by its name.
	Tags         []string
	Architecture string
	Files        []File
	When         time.Time
}

// Run holds the container's runtime settings, the "config" object of the OCI image specification.
type Run struct {
	User         string              `json:"User"`
	ExposedPorts map[string]struct{} `json:"ExposedPorts"`
	Env          []string            `json:"Env"`
	Entrypoint   []string            `json:"Entrypoint"`
	Volumes      map[string]struct{} `json:"Volumes"`
	WorkingDir   string              `json:"WorkingDir"`
	Labels       map[string]string   `json:"Labels"`
	StopSignal   string              `json:"StopSignal"`
	// Healthcheck is a Docker extension, which Kubernetes ignores.
	Healthcheck Healthcheck `json:"Healthcheck"`
}

// Healthcheck is a command that exits with 0 if the container is healthy, and its schedule.
type Healthcheck struct {
	Test        []string
	Interval    time.Duration
	Timeout     time.Duration
	StartPeriod time.Duration
	// StartInterval replaces Interval during the start period. Docker supports it since version 25.
	StartInterval time.Duration
}

// The image has Docker's media types, because podman ignores the health check of an image that has OCI's.
const (
	manifestType = "application/vnd.docker.distribution.manifest.v2+json"
	configType   = "application/vnd.docker.container.image.v1+json"
	layerType    = "application/vnd.docker.image.rootfs.diff.tar.gzip"
)

// descriptor is an OCI content descriptor, which refers to a blob.
type descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int               `json:"size"`
	Annotations map[string]string `json:"annotations,omitempty"`
	Platform    map[string]string `json:"platform,omitempty"`
}

// blobs holds the content of an image. Each file is named after its hash.
type blobs []File

func (b *blobs) add(mediaType string, content []byte) descriptor {
	hash := SHA256(content)
	*b = append(*b, File{Path: "blobs/sha256/" + hash, Mode: 0o644, Body: content})
	return descriptor{MediaType: mediaType, Digest: "sha256:" + hash, Size: len(content)}
}

// SHA256 returns the SHA-256 hash of content in hexadecimal.
func SHA256(content []byte) string {
	hash := sha256.Sum256(content)
	return hex.EncodeToString(hash[:])
}

func asJSON(x any) []byte {
	text, err := json.Marshal(x)
	if err != nil {
		panic(err) // The values here are plain data, which always marshals.
	}
	return text
}

// WriteImages writes images as one tar archive in the OCI image layout. It includes a manifest.json, which podman
// and older versions of Docker need.
func WriteImages(w io.Writer, images *Images) error {
	var layer, plain bytes.Buffer
	if err := writeTar(&plain, "", images.Files, images.When); err != nil {
		return err
	}
	if err := compressed(&layer, func(z io.Writer) error { _, err := z.Write(plain.Bytes()); return err }); err != nil {
		return err
	}

	var files blobs
	first := files.add(layerType, layer.Bytes())

	created := images.When.UTC().Format(time.RFC3339)
	rootfs := map[string]any{"type": "layers", "diff_ids": []string{"sha256:" + SHA256(plain.Bytes())}}
	path := func(d descriptor) string { return "blobs/sha256/" + d.Digest[len("sha256:"):] }

	var manifests []descriptor
	var forDocker []any
	for _, image := range slices.Sorted(maps.Keys(images.Runs)) {
		config := files.add(configType, asJSON(map[string]any{
			"created":      created,
			"architecture": images.Architecture,
			"os":           "linux",
			"config":       images.Runs[image],
			"rootfs":       rootfs,
			"history":      []any{map[string]any{"created": created, "created_by": "seqd's make packages"}},
		}))

		manifest := files.add(manifestType, asJSON(map[string]any{
			"schemaVersion": 2, "mediaType": manifestType, "config": config, "layers": []any{first},
		}))
		manifest.Platform = map[string]string{"os": "linux", "architecture": images.Architecture}

		// An entry of the index has only one name, so the index repeats the manifest for each tag, as docker save does.
		var names []string
		for _, tag := range images.Tags {
			name := image + ":" + tag
			manifest.Annotations = map[string]string{
				"org.opencontainers.image.ref.name": tag,
				"io.containerd.image.name":          name,
			}
			names = append(names, name)
			manifests = append(manifests, manifest)
		}

		forDocker = append(forDocker,
			map[string]any{"Config": path(config), "RepoTags": names, "Layers": []string{path(first)}})
	}

	files = append(files,
		File{Path: "oci-layout", Mode: 0o644, Body: []byte(`{"imageLayoutVersion":"1.0.0"}`)},
		File{
			Path: "index.json",
			Mode: 0o644,
			Body: asJSON(map[string]any{
				"schemaVersion": 2,
				"mediaType":     "application/vnd.oci.image.index.v1+json",
				"manifests":     manifests,
			}),
		},
		File{Path: "manifest.json", Mode: 0o644, Body: asJSON(forDocker)})

	return writeTar(w, "", files, images.When)
}
