// Package install installs seqd on a disposable system in the same ways as users do: the .deb with dpkg, the sources
// with git clone and make install, and the container image as Kubernetes would run it from the manifests.
package install
