// Package install installs seqd as its users do, on a system that is thrown away: the .deb by dpkg,
// the sources by git clone and make install, and the image by what Kubernetes does with the manifests.
package install
