#!/usr/bin/env bash
# Installs programs from conda-forge and npm that the tests need and Debian lacks. Run it from the root of the repository:
#
#   install.sh postgres VERSION...   other major versions of PostgreSQL, which pgserver.Others finds
#   install.sh clients               the pinned Python and Node.js clients and linters, which package clientenv finds
#   install.sh valkey                the pinned Valkey, with which a benchmark compares seqd
set -euo pipefail
umask 022

# asyncpg needs an environment of its own, because it is installed for another version of Python.
main=(python=3.12 django=6.0.3 sqlalchemy=2.1.4 alembic=1.18.4 psycopg=3.3.3 psycopg2=2.9.11 pytest=9.1.1 greenlet nodejs=26.10.0)
asyncpg=(python=3.13 asyncpg=0.31.0)
linters=(python=3.11 ruff=0.16.9 mypy=2.3.0 actionlint=1.7.12 shellcheck=0.11.0)
npm=(pg@8.23.1 pg-cursor@2.22.1 postgres@4.4.0 knex@3.3.0 sequelize@6.37.8 typeorm@1.1.4 reflect-metadata@0.2.2
  node-pg-migrate@9.0.1 drizzle-orm@0.45.4 drizzle-kit@0.31.11)

# The builds are not relocatable. Tests that run as root start them as another user, so they must be outside root's
# home directory.
top=$PWD/.cache
[ "$(id -u)" != 0 ] || top=/var/cache/seqd-tests

conda() {
  command -v micromamba >/dev/null || { echo "${*:2} must come from conda-forge: install micromamba, which is not on PATH" >&2; exit 1; }
  micromamba create -q -y -p "$1" --override-channels -c conda-forge "${@:2}"
}

# The bytecode is compiled here, because some tests cannot write it.
with_python() {
  conda "$@"
  "$1/bin/python" -I -m compileall -q -j0 "$1"/lib/python3.??
}

with_npm() {
  PATH="$top/clients/main/bin:$PATH" npm install --prefix "$1" --ignore-scripts --no-audit --no-fund --loglevel=error "${@:2}"
}

# clients NAME INSTALLER PINS... fills a directory. The last step creates a file whose name depends on the pins, so an
# installation that was interrupted, or that has other pins, is replaced.
clients() {
  local dir=$top/clients/$1 mark
  mark=$dir/installed-$(echo "${@:3}" | cksum | cut -d' ' -f1)
  [ ! -e "$mark" ] || return 0
  rm -rf "$dir"
  "$2" "$dir" "${@:3}"
  touch "$mark"
}

case ${1-} in
postgres)
  for version in "${@:2}"; do
    # Older builds need tzdata but do not declare the dependency.
    [ -x "$top/postgres/$version/bin/postgres" ] || conda "$top/postgres/$version" "postgresql=$version" tzdata
  done
  ;;
clients)
  clients main with_python "${main[@]}"
  clients asyncpg with_python "${asyncpg[@]}"
  clients npm with_npm "${npm[@]}"
  clients linters conda "${linters[@]}"
  ;;
valkey)
  clients valkey conda valkey-server=9.1.0
  ;;
*)
  echo "usage: $0 postgres VERSION... | clients | valkey" >&2
  exit 2
  ;;
esac
