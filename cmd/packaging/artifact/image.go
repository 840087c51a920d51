package artifact

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"time"
)

// Image is a container image with a single layer.
type Image struct {
	Name         string
	Tags         []string
	Architecture string
	Files        []File
	When         time.Time
	Run          Run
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

// WriteImage writes an image as a tar archive in the OCI image layout. It includes a manifest.json, which podman
// and older versions of Docker need.
func WriteImage(w io.Writer, image *Image) error {
	var layer, plain bytes.Buffer
	if err := writeTar(&plain, "", image.Files, image.When); err != nil {
		return err
	}
	if err := compressed(&layer, func(z io.Writer) error { _, err := z.Write(plain.Bytes()); return err }); err != nil {
		return err
	}

	var files blobs
	first := files.add(layerType, layer.Bytes())

	config := files.add(configType, asJSON(map[string]any{
		"created":      image.When.UTC().Format(time.RFC3339),
		"architecture": image.Architecture,
		"os":           "linux",
		"config":       image.Run,
		"rootfs":       map[string]any{"type": "layers", "diff_ids": []string{"sha256:" + SHA256(plain.Bytes())}},
		"history": []any{map[string]any{
			"created":    image.When.UTC().Format(time.RFC3339),
			"created_by": "seqd's make packages",
		}},
	}))

	manifest := files.add(manifestType, asJSON(map[string]any{
		"schemaVersion": 2, "mediaType": manifestType, "config": config, "layers": []any{first},
	}))

	manifest.Platform = map[string]string{"os": "linux", "architecture": image.Architecture}

	// An entry of the index has only one name, so the index repeats the manifest for each tag, as docker save does.
	var names []string
	var manifests []descriptor
	for _, tag := range image.Tags {
		name := image.Name + ":" + tag
		manifest.Annotations = map[string]string{
			"org.opencontainers.image.ref.name": tag,
			"io.containerd.image.name":          name,
		}
		names = append(names, name)
		manifests = append(manifests, manifest)
	}

	path := func(d descriptor) string { return "blobs/sha256/" + d.Digest[len("sha256:"):] }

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
		File{
			Path: "manifest.json",
			Mode: 0o644,
			Body: asJSON([]any{
				map[string]any{"Config": path(config), "RepoTags": names, "Layers": []string{path(first)}},
			}),
		})

	return writeTar(w, "", files, image.When)
}
