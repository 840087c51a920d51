package main

import (
	"strings"
	"testing"
)

func TestSelectTargets(t *testing.T) {
	for _, c := range []struct {
		kinds, platforms, extra string
		want                    string // The packages, or the beginning of the error.
	}{
		{"deb", allPlatforms, "", "linux/amd64:deb linux/arm64:deb "},
		{"tar,image", "darwin/arm64,linux/amd64", "", "darwin/arm64:tar linux/amd64:image linux/amd64:tar "},
		{"tar", "linux/riscv64", "", "linux/riscv64:tar "},
		{allKinds, "darwin/arm64,freebsd/amd64", "",
			"darwin/arm64:tar darwin/arm64:wheel darwin/arm64:npm freebsd/amd64:tar "},
		{"npm", "linux/arm64,linux/arm64", "", "linux/arm64:npm "},
		{"wheel,npm", "linux/riscv64", "", "-only and -platforms select no package"},
		{"deb,rmp", allPlatforms, "", `-only: unknown kind of package "rmp"`},
		{allKinds, "linux/x86_64", "", `-platforms: unknown platform "linux/x86_64"`},
		{allKinds, "amd64", "", `-platforms: unknown platform "amd64"`},
		{"deb", "darwin/arm64", "", "-only and -platforms select no package"},
		{"", allPlatforms, "", "-only and -platforms select no package"},
		{"deb", allPlatforms, "rpm", `unexpected argument "rpm"`},
	} {
		targets, err := selectTargets(c.kinds, c.platforms, strings.Fields(c.extra))
		got := ""
		for _, target := range targets {
			for _, p := range target.products {
				got += target.platform + ":" + p.kind + " "
			}
		}

		ok := got == c.want
		if err != nil {
			got = err.Error()
			ok = strings.HasPrefix(got, c.want)
		}

		if !ok {
			t.Errorf("-only %q -platforms %q %s: got %q, want %q", c.kinds, c.platforms, c.extra, got, c.want)
		}
	}
}
