// Package install installs seqd on a disposable system in the same ways as users do: the .deb with dpkg, the sources
// with git clone and make install, and the container image under podman and as Kubernetes would run it.
package install
