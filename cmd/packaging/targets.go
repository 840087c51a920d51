package main

import (
	"fmt"
	"slices"
	"strings"
)

// target is a platform, as GOOS/GOARCH, and the packages to build for it.
type target struct {
	platform string
	products []product
}

// selectTargets returns the targets that the flags -only and -platforms select. It omits a platform for which there
// is nothing to build. extra holds the arguments after the flags.
func selectTargets(kinds, platforms string, extra []string) ([]target, error) {
	if len(extra) > 0 {
		return nil, fmt.Errorf("unexpected argument %q; use commas in a list, as in -only deb,rpm", extra[0])
	}

	for _, kind := range splitList(kinds) {
		if !slices.ContainsFunc(products, func(p product) bool { return p.kind == kind }) {
			return nil, fmt.Errorf("-only: unknown kind of package %q; choose from %s", kind, allKinds)
		}
	}

	known, err := goCommand("tool", "dist", "list")
	if err != nil {
		return nil, err
	}

	var targets []target
	for _, platform := range splitList(platforms) {
		if slices.ContainsFunc(targets, func(t target) bool { return t.platform == platform }) {
			continue
		}
		if !slices.Contains(strings.Fields(known), platform) {
			return nil, fmt.Errorf("-platforms: unknown platform %q; use GOOS/GOARCH, as in %s", platform, allPlatforms)
		}

		t := target{platform: platform}
		for _, p := range products {
			if p.supports(platform) && slices.Contains(splitList(kinds), p.kind) {
				t.products = append(t.products, p)
			}
		}

		if len(t.products) > 0 {
			targets = append(targets, t)
		}
	}

	if len(targets) == 0 {
		return nil, fmt.Errorf(
			"-only and -platforms select no package; deb, rpm and image need Linux, and wheel and npm one of %s",
			allPlatforms)
	}

	return targets, nil
}

// allKinds and allPlatforms are the defaults of -only and -platforms.
const (
	allKinds     = "deb,rpm,image,tar,wheel,npm"
	allPlatforms = "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64"
)

// splitList returns the elements of a list that has commas or spaces between them.
func splitList(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }
