#!/usr/bin/env bash
# root-with.sh NAME PACKAGES [SCRIPT]: copies the root of root.sh, installs packages there, runs a
# script there, and prints where the copy is.
set -euo pipefail

name=$1 packages=$2 script=${3:-}
base=$("$(dirname "$0")/root.sh")
key=$(echo "$base $packages" | sha256sum | cut -c1-16)
root=${base%/*}/$name-$key
if [ ! -e "$root/etc/os-release" ]; then
  echo "adding $packages to a copy of the root (once)" >&2
  work=$(mktemp -d "${base%/*}/.$name-XXXXXX")
  trap 'rm -rf "$work"' EXIT
  cp -a "$base" "$work/root"
  DEBIAN_FRONTEND=noninteractive chroot "$work/root" sh -ec "
    apt-get update -q
    printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d # no service starts on this machine
    chmod +x /usr/sbin/policy-rc.d
    apt-get install -y -q --no-install-recommends $packages
    rm /usr/sbin/policy-rc.d
    $script
    apt-get distclean || apt-get clean" >"$work/log" 2>&1 || { tail -20 "$work/log" >&2; exit 1; }
  mv "$work/root" "$root"
fi
echo "$root"
