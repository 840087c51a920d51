// Package install installs seqd on a disposable system in the same ways as users do: the .deb with dpkg, the sources
// with git clone and make install, the container image under podman and as Kubernetes would run it, and the packages
// for pip and npm in a project of their own.
package install
