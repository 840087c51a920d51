package main

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"

	"seqd/cmd/packaging/artifact"
)

// thirdPartyFile is the name of the file that holds the licenses of the code that is linked into seqd.
const thirdPartyFile = "THIRD-PARTY-LICENSES"

// licenseFiles returns seqd's own license, and thirdPartyFile for the given executables.
func licenseFiles(programs ...[]byte) ([]artifact.File, error) {
	own, err := readDocument(os.DirFS("."), "LICENSE")
	if err != nil {
		return nil, err
	}

	others, err := thirdPartyLicenses(programs...)
	if err != nil {
		return nil, err
	}

	return []artifact.File{
		{Path: "LICENSE", Mode: 0o644, Body: own},
		{Path: thirdPartyFile, Mode: 0o644, Body: others},
	}, nil
}

// thirdPartyLicenses returns the license texts of Go's standard library and of every module that is linked into
// the given executables.
func thirdPartyLicenses(programs ...[]byte) ([]byte, error) {
	versions := map[string]string{}
	for _, program := range programs {
		info, err := buildinfo.Read(bytes.NewReader(program))
		if err != nil {
			return nil, fmt.Errorf("cannot list the modules of a program: %w", err)
		}
		for _, m := range info.Deps {
			versions[m.Path] = m.Version
		}
	}

	root, err := goCommand("env", "GOROOT")
	if err != nil {
		return nil, err
	}

	text := bytes.NewBufferString("seqd contains the following third-party software.\n")
	if err := appendLicense(text, "The Go standard library", os.DirFS(strings.TrimSpace(root)), "LICENSE"); err != nil {
		return nil, err
	}

	list, err := goCommand(append([]string{"list", "-m", "-f", "{{.Path}}\t{{.Version}}\t{{.Dir}}"},
		slices.Sorted(maps.Keys(versions))...)...)
	if err != nil {
		return nil, err
	}

	for line := range strings.Lines(list) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(f) != 3 || f[1] != versions[f[0]] || f[2] == "" {
			return nil, fmt.Errorf("the source of module %s %s is not available; check go.mod and run go mod download",
				f[0], versions[f[0]])
		}
		if err := appendModule(text, f[0]+" "+f[1], os.DirFS(f[2])); err != nil {
			return nil, err
		}
	}

	return text.Bytes(), nil
}

func goCommand(args ...string) (string, error) {
	cmd := exec.Command("go", args...)
	cmd.Stderr = os.Stderr

	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w", args[0], err)
	}

	return string(out), nil
}

// licenseFile matches the paths of license texts, and of the notices that some licenses require.
var licenseFile = regexp.MustCompile(`(?i)(^|/)(licen[sc]e|copying|notice|patents|licenses/)[^/]*$`)

// appendModule appends all license files of a module, including those of code and fonts that it bundles.
func appendModule(text *bytes.Buffer, name string, source fs.FS) error {
	before := text.Len()

	err := fs.WalkDir(source, ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && d.Name() == "testdata":
			return fs.SkipDir
		case d.IsDir() || !licenseFile.MatchString(file) || path.Ext(file) == ".go":
			return nil
		}

		return appendLicense(text, name, source, file)
	})
	if err == nil && text.Len() == before {
		err = fmt.Errorf("module %s has no license file", name)
	}

	return err
}

func appendLicense(text *bytes.Buffer, name string, source fs.FS, file string) error {
	content, err := fs.ReadFile(source, file)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}

	text.WriteString(licenseEntry(name, file, string(content)))
	return nil
}

// licenseEntry formats one entry of thirdPartyFile.
func licenseEntry(name, file, content string) string {
	return fmt.Sprintf("\n%s\n%s (%s)\n%[1]s\n\n%[4]s\n",
		strings.Repeat("=", 79), name, file, strings.TrimRight(content, "\r\n"))
}
