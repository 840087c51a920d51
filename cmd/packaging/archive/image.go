package archive

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"time"
)

// Image is a container image of one layer.
type Image struct {
	Name, Tag    string
	Architecture string
	Files        []File
	When         time.Time
	Run          Run
}

// Run is how a container of an image is run: "config" in the specification of OCI images.
type Run struct {
	User         string              `json:"User"`
	ExposedPorts map[string]struct{} `json:"ExposedPorts"`
	Env          []string            `json:"Env"`
	Entrypoint   []string            `json:"Entrypoint"`
	Volumes      map[string]struct{} `json:"Volumes"`
	WorkingDir   string              `json:"WorkingDir"`
	Labels       map[string]string   `json:"Labels"`
	StopSignal   string              `json:"StopSignal"`
	// Healthcheck is Docker's addition. Others leave it alone.
	Healthcheck Healthcheck `json:"Healthcheck"`
}

// Healthcheck is a command that ends with 0 if all is well, and its times.
type Healthcheck struct {
	Test        []string
	Interval    time.Duration
	Timeout     time.Duration
	StartPeriod time.Duration
}

// descriptor names a blob.
type descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int               `json:"size"`
	Annotations map[string]string `json:"annotations,omitempty"`
	Platform    map[string]string `json:"platform,omitempty"`
}

// blobs are the content of an image, each file named by its hash.
type blobs []File

func (b *blobs) add(kind string, content []byte) descriptor {
	hash := SHA256(content)
	*b = append(*b, File{Path: "blobs/sha256/" + hash, Mode: 0o644, Body: content})
	return descriptor{MediaType: "application/vnd.oci.image." + kind, Digest: "sha256:" + hash, Size: len(content)}
}

// SHA256 returns the hash of a content, in hexadecimal digits.
func SHA256(content []byte) string {
	hash := sha256.Sum256(content)
	return hex.EncodeToString(hash[:])
}

func asJSON(x any) []byte {
	text, err := json.Marshal(x)
	if err != nil {
		panic(err) // only texts, numbers and maps of them are written here
	}
	return text
}

// WriteImage writes an image as an archive of the OCI image layout. It also has the list by which
// older Dockers load it.
func WriteImage(w io.Writer, image *Image) error {
	var layer, plain bytes.Buffer
	if err := writeTar(&plain, "", image.Files, image.When); err != nil {
		return err
	}
	if err := compressed(&layer, func(z io.Writer) error { _, err := z.Write(plain.Bytes()); return err }); err != nil {
		return err
	}
	var files blobs
	first := files.add("layer.v1.tar+gzip", layer.Bytes())
	config := files.add("config.v1+json", asJSON(map[string]any{
		"created": image.When.UTC().Format(time.RFC3339), "architecture": image.Architecture, "os": "linux", "config": image.Run,
		"rootfs":  map[string]any{"type": "layers", "diff_ids": []string{"sha256:" + SHA256(plain.Bytes())}},
		"history": []any{map[string]any{"created": image.When.UTC().Format(time.RFC3339), "created_by": "seqd's make packages"}},
	}))
	manifest := files.add("manifest.v1+json", asJSON(map[string]any{
		"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": config, "layers": []any{first},
	}))
	name := image.Name + ":" + image.Tag
	manifest.Platform = map[string]string{"os": "linux", "architecture": image.Architecture}
	manifest.Annotations = map[string]string{"org.opencontainers.image.ref.name": image.Tag, "io.containerd.image.name": name}
	path := func(d descriptor) string { return "blobs/sha256/" + d.Digest[len("sha256:"):] }
	files = append(files,
		File{Path: "oci-layout", Mode: 0o644, Body: []byte(`{"imageLayoutVersion":"1.0.0"}`)},
		File{Path: "index.json", Mode: 0o644, Body: asJSON(map[string]any{
			"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": []any{manifest},
		})},
		File{Path: "manifest.json", Mode: 0o644, Body: asJSON([]any{
			map[string]any{"Config": path(config), "RepoTags": []string{name}, "Layers": []string{path(first)}},
		})})
	return writeTar(w, "", files, image.When)
}
