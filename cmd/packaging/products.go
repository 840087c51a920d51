package main

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"seqd/cmd/packaging/artifact"
)

// product is one kind of package.
type product struct {
	kind     string
	supports func(platform string) bool
	pack     packer
}

// packer returns the packages that contain the given binaries.
type packer func(r *release, binaries []binary) ([]artifact.File, error)

// products lists the kinds of package that can be built.
var products = []product{
	{"deb", isLinux, perPlatform(writeDeb)},
	{"rpm", isLinux, perPlatform(writeRPM)},
	{"image", isLinux, perPlatform(writeImage)},
	{"tar", isAnyPlatform, perPlatform(writeTar)},
	{"wheel", isDefaultPlatform, perPlatform(writeWheel)},
	{"npm", isDefaultPlatform, packNPM},
}

func isLinux(platform string) bool { return strings.HasPrefix(platform, "linux/") }

func isAnyPlatform(string) bool { return true }

func isDefaultPlatform(platform string) bool {
	return slices.Contains(splitList(allPlatforms), platform)
}

// perPlatform returns a packer that makes one package for each binary. The function write writes a package, and returns
// the name of its file.
func perPlatform(write func(w io.Writer, r *release, b binary) (name string, err error)) packer {
	return func(r *release, binaries []binary) ([]artifact.File, error) {
		var files []artifact.File
		for _, b := range binaries {
			var body bytes.Buffer
			name, err := write(&body, r, b)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", b.platform(), err)
			}

			files = append(files, artifact.File{Path: name, Body: body.Bytes()})
		}

		return files, nil
	}
}
