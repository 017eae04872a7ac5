#!/usr/bin/env bash
# etcd.sh 35|36|37: builds the etcd server of that series from its module and
# prints where it is. It is kept outside the tree, under a key of all that it is
# built from, and used again while that is the same; older ones are removed.
#
# etcd.sh 34: the one in Debian 12's package, which is unpacked, not installed. It
# prints nothing where apt has no etcd 3.4.
set -euo pipefail
cache=${XDG_CACHE_HOME:-$HOME/.cache}/suffrage

if [ "$1" = 34 ]; then
  program=$cache/etcd34/usr/bin/etcd
  if [ ! -x "$program" ]; then
    known() { apt-cache madison etcd-server 2>/dev/null | grep -q "| $1"; }
    known '' || apt-get -q update >&2 || true
    if ! known '3\.4\.'; then
      echo "apt has no etcd 3.4, so the tests with it are skipped" >&2
      exit
    fi
    mkdir -p "$cache"
    work=$(mktemp -d "$cache/.etcd34-XXXXXX")
    trap 'rm -rf "$work"' EXIT
    (cd "$work" && apt-get -q download etcd-server >&2 && dpkg-deb -x etcd-server_*.deb root)
    rm -rf "$cache/etcd34"
    mv "$work/root" "$cache/etcd34" # at once: half a package is never used
  fi
  echo "$program"
  exit
fi
cd "$(dirname "$0")/etcd$1"
key=$({ go env GOVERSION; cat go.mod go.sum main.go; } | sha256sum | cut -c1-16)
program=$cache/etcd$1-$key
if [ ! -x "$program" ]; then
  echo "building etcd ${1:0:1}.${1:1} (once; a minute or so)" >&2
  mkdir -p "$cache"
  # -mod=readonly: go.mod and go.sum say all, nothing newer is taken.
  nice go build -mod=readonly -o "$program.$$" .
  rm -f "$cache/etcd$1"-????????????????
  mv "$program.$$" "$program" # at once: two may build at the same time
fi
echo "$program"
