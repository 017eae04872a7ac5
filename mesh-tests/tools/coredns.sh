#!/usr/bin/env bash
# coredns.sh: builds CoreDNS from its module, and prints where it is. Like etcd.sh it keeps the program outside the tree,
# under a key of all that it is built from.
set -euo pipefail
cd "$(dirname "$0")/coredns"

cache=${XDG_CACHE_HOME:-$HOME/.cache}/suffrage
key=$({ go env GOVERSION; cat go.mod go.sum main.go; } | sha256sum | cut -c1-16)
program=$cache/coredns-$key
if [ ! -x "$program" ]; then
  echo "building CoreDNS (once; some minutes on two cores)" >&2
  mkdir -p "$cache"
  CGO_ENABLED=0 go build -mod=readonly -ldflags '-s -w' -o "$program.$$" .
  rm -f "$cache"/coredns-????????????????
  mv "$program.$$" "$program" # at once: two may build at the same time
fi
echo "$program"
