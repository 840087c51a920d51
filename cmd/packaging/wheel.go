package main

import (
	"io"
	"strings"

	"seqd/cmd/packaging/artifact"
)

// wheelTags maps each of allPlatforms to Python's platform tags. The binaries for Linux are static, so they run with
// both glibc and musl. Go 1.27 requires macOS 13.
var wheelTags = map[string][]string{
	"linux/amd64":  {"manylinux2014_x86_64", "manylinux_2_17_x86_64", "musllinux_1_1_x86_64"},
	"linux/arm64":  {"manylinux2014_aarch64", "manylinux_2_17_aarch64", "musllinux_1_1_aarch64"},
	"darwin/amd64": {"macosx_13_0_x86_64"},
	"darwin/arm64": {"macosx_13_0_arm64"},
}

func writeWheel(w io.Writer, r *release, b binary) (name string, err error) {
	licenses, err := licenseFiles(b.program)
	if err != nil {
		return "", err
	}

	wheel := r.wheel(b.platform())
	wheel.Scripts = []artifact.File{{Path: "seqd", Mode: 0o755, Body: b.program}}
	wheel.Licenses = licenses
	return wheel.FileName(), artifact.WriteWheel(w, wheel)
}

// wheel returns the wheel for a platform, without its files.
func (r *release) wheel(platform string) *artifact.Wheel {
	return &artifact.Wheel{
		Name:        "seqd",
		Version:     strings.ReplaceAll(r.version, "-", ""), // Python writes 1.1.0-rc1 as 1.1.0rc1.
		Summary:     summary,
		Description: description,
		License:     license,
		Platforms:   wheelTags[platform],
		When:        r.when,
	}
}
