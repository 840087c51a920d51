package main

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"

	"seqd/cmd/packaging/artifact"
)

//go:embed npm-launcher.sh
var npmLauncher []byte

// launcherPath ends in .bin, because Yarn would otherwise run the launcher as JavaScript.
const launcherPath = "bin/seqd.bin"

// npmManifest is the file package.json.
type npmManifest struct {
	Name        string            `json:"name"`
	Version     string            `json:"version"`
	Description string            `json:"description"`
	License     string            `json:"license"`
	Private     bool              `json:"private"`
	OS          []string          `json:"os"`
	Bin         map[string]string `json:"bin"`
	Unplugged   bool              `json:"preferUnplugged"`
}

// packNPM returns a single package with all binaries, so that one line in a project's package.json serves every
// platform. Separate packages would need a registry, or a script that downloads them.
func packNPM(r *release, binaries []binary) ([]artifact.File, error) {
	manifest, err := json.MarshalIndent(npmManifest{
		Name:        "seqd",
		Version:     r.version,
		Description: summary,
		License:     license,
		Private:     true,               // The project does not own this name in any registry.
		OS:          []string{"!win32"}, // Windows cannot run the launcher, which rejects the other unsupported systems.
		Bin:         map[string]string{"seqd": launcherPath},
		Unplugged:   true, // Yarn would otherwise keep the binaries in a zip archive.
	}, "", "  ")
	if err != nil {
		return nil, err
	}

	files := []artifact.File{
		{Path: "package.json", Mode: 0o644, Body: append(manifest, '\n')},
		{Path: launcherPath, Mode: 0o755, Body: npmLauncher},
	}

	var programs [][]byte
	for _, b := range binaries {
		path := fmt.Sprintf("libexec/%s-%s/seqd", b.system, b.architecture)
		files = append(files, artifact.File{Path: path, Mode: 0o755, Body: b.program})
		programs = append(programs, b.program)
	}

	licenses, err := licenseFiles(programs...)
	if err != nil {
		return nil, err
	}

	var body bytes.Buffer
	if err := artifact.TarGz(&body, "package", append(files, licenses...), r.when); err != nil {
		return nil, err
	}

	return []artifact.File{{Path: fmt.Sprintf("seqd-%s-npm.tgz", r.version), Body: body.Bytes()}}, nil
}
