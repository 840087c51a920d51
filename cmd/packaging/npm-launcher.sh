#!/bin/sh
# Replaces itself with the seqd binary for this machine. A launcher in Node.js would remain as the parent process, and
# would lose or double signals.

# Prints the path of the binary, or an error. It runs in a subshell, so that its variables never reach seqd.
find_binary() {
  PATH=${PATH:+$PATH:}/usr/bin:/bin

  # npm links to this file from node_modules/.bin.
  launcher=$(readlink -f -- "$0") || return

  machine=$(uname -sm)
  case $machine in
  "Linux x86_64") platform=linux-amd64 ;;
  "Linux aarch64" | "Linux arm64") platform=linux-arm64 ;;
  "Darwin x86_64") platform=darwin-amd64 ;;
  "Darwin arm64") platform=darwin-arm64 ;;
  *)
    echo "seqd: $machine is not supported; use Linux or macOS on amd64 or arm64" >&2
    return
    ;;
  esac

  binary=$(dirname -- "$launcher")/../libexec/$platform/seqd
  if [ ! -f "$binary" ]; then
    echo "seqd: this package has no binary for $platform; install a package that was built for all platforms" >&2
    return
  fi

  printf '%s\n' "$binary"
}

set -- "$(find_binary)" "$@"
[ -n "$1" ] || exit 126
exec "$@"
