package artifact

import (
	"cmp"
	"io"

	"github.com/google/rpmpack"
)

// RPMArchitecture returns RPM's name for a GOARCH value.
func RPMArchitecture(name string) string {
	return map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[name]
}

// RPM writes a package in the RPM format.
func RPM(w io.Writer, p *Package) error {
	recommends := rpmpack.Relations{}
	for _, name := range p.Recommends {
		if err := recommends.Set(name); err != nil {
			return err
		}
	}

	r, err := rpmpack.NewRPM(rpmpack.RPMMetaData{
		Name:        p.Name,
		Version:     p.packageVersion(),
		Release:     "1",
		Arch:        RPMArchitecture(p.Architecture),
		OS:          "linux",
		Summary:     p.Summary,
		Description: p.Description,
		Licence:     p.License,
		Packager:    p.Maintainer,
		Compressor:  "gzip",
		BuildTime:   p.When,
		BuildHost:   "localhost",
		Recommends:  recommends,
	})
	if err != nil {
		return err
	}

	for _, f := range p.Files {
		kind := rpmpack.GenericFile
		if f.Config {
			kind = rpmpack.ConfigFile | rpmpack.NoReplaceFile
		}
		r.AddFile(rpmpack.RPMFile{
			Name:  "/" + f.Path,
			Mode:  uint(f.Mode.Perm()),
			Body:  f.Body,
			Owner: "root",
			Group: cmp.Or(f.Group, "root"),
			MTime: uint32(p.When.Unix()),
			Type:  kind,
		})
	}

	r.AddPrein(p.Scripts["pre"])
	r.AddPostin(p.Scripts["post"])
	r.AddPreun(p.Scripts["preun"])
	r.AddPostun(p.Scripts["postun"])

	return r.Write(w)
}
