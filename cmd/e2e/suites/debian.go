package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// sourcesVariable is the environment variable that names a directory with unpacked source packages.
const sourcesVariable = "SUITES_SRC"

// debianSource returns the directory of an unpacked Debian source package. Unless the user provides one, it
// downloads the source of the installed binary package into dir.
func debianSource(ctx context.Context, dir, name, binary string) (string, error) {
	if root := os.Getenv(sourcesVariable); root != "" {
		source := filepath.Join(root, name)
		if _, err := os.Stat(source); err != nil {
			return "", fmt.Errorf("%s must contain the source of the installed %s: %w", sourcesVariable, binary, err)
		}
		return source, nil
	}

	version, err := output(ctx, dir, "dpkg-query", "--show", "--showformat=${source:Version}", binary)
	if err != nil {
		return "", err
	}

	source := filepath.Join(dir, name+"-"+string(version))
	if _, err := os.Stat(source); err == nil {
		return source, nil
	}
	if err := downloadSource(ctx, name+"="+string(version), source); err != nil {
		return "", fmt.Errorf("cannot download the Debian source package %s %s. Install dpkg-dev and upgrade %s, or "+
			"unpack its source in DIR/%s and set %s=DIR.\n%w", name, version, binary, name, sourcesVariable, err)
	}

	return source, nil
}

// downloadSource unpacks a source package into target, without Debian's patches. It uses the machine's
// repositories, but its own package index, so it does not need root and does not change the machine.
func downloadSource(ctx context.Context, nameAndVersion, target string) error {
	temp, err := os.MkdirTemp(filepath.Dir(target), "apt-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	for _, name := range []string{"sources", "lists/partial", "cache"} {
		if err := os.MkdirAll(filepath.Join(temp, name), 0o755); err != nil {
			return err
		}
	}

	if err := copyRepositories("/etc/apt", filepath.Join(temp, "sources")); err != nil {
		return err
	}

	for _, command := range [][]string{{"update"}, {"source", "--only-source", "--download-only", nameAndVersion}} {
		args := []string{
			"apt-get", "-q", "-o", "Dir::Etc::SourceList=/dev/null", "-o", "Dir::Etc::SourceParts=" + temp + "/sources",
			"-o", "Dir::State::Lists=" + temp + "/lists", "-o", "Dir::Cache=" + temp + "/cache",
		}
		if _, err := output(ctx, temp, append(args, command...)...); err != nil {
			return err
		}
	}

	if _, err := output(ctx, temp, "sh", "-c", "dpkg-source --skip-patches --extract ./*.dsc unpacked"); err != nil {
		return err
	}

	return os.Rename(filepath.Join(temp, "unpacked"), target)
}

// binaryRepository matches the type of a repository in both of apt's file formats.
var binaryRepository = regexp.MustCompile(`(?m)^([ \t]*|Types:[ \t]*)deb([ \t]+deb-src)?([ \t]|$)`)

func asSourceRepositories(list []byte) []byte {
	return binaryRepository.ReplaceAll(list, []byte("${1}deb-src${3}"))
}

// copyRepositories copies apt's lists of repositories from etc to target, and changes their type to deb-src.
func copyRepositories(etc, target string) error {
	parts, err := filepath.Glob(filepath.Join(etc, "sources.list.d", "*"))
	if err != nil {
		return err
	}

	for i, path := range append(parts, filepath.Join(etc, "sources.list")) {
		if !strings.HasSuffix(path, ".list") && !strings.HasSuffix(path, ".sources") {
			continue
		}

		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}

		text = asSourceRepositories(text)
		if err := os.WriteFile(filepath.Join(target, fmt.Sprint(i, filepath.Ext(path))), text, 0o600); err != nil {
			return err
		}
	}

	return nil
}
