#!/usr/bin/env bash
# write.sh RELEASE: has the code of a release write testdata/stored/RELEASE again.
#
# testdata/writers/RELEASE mirrors the release's tree, and only adds files to it. Its program cmd/write calls the
# release's writers. Its other files reach those that are not exported.
set -euo pipefail
cd "$(dirname "$0")"
release=${1:-}
released=$(../released.sh "$release")
writers=$PWD/testdata/writers out=$PWD/testdata/stored/$release
if [ ! -d "$writers/$release" ]; then
  echo "write.sh: $release has no writer. Add $writers/$release/cmd/write/write.go." >&2
  exit 2
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

{
  echo '{"Replace": {'
  find "$writers/$release" -name '*.go' -printf "\"$released/tree/%P\": \"%p\",\n"
  echo "\"$released/tree/cmd/write/main.go\": \"$writers/main.go\"}}"
} >"$work/overlay.json"
CGO_ENABLED=0 go build -C "$released/tree" -buildvcs=false -overlay "$work/overlay.json" -o "$work/write" ./cmd/write

mkdir -m 0700 "$work/host"
cd "$work/host"
../write "$released"
find . \( -name '*.lock' -o -name lock \) -delete
if [ -d data/etcd ]; then # they are mostly zeros
  tar --owner=0 --group=0 --remove-files -czf databases.tar.gz data/etcd data/snapshots
fi
[ ! -f data/etcd-start.json ] || sed -i "s/$(cat /proc/sys/kernel/random/boot_id)/boot-1/" data/etcd-start.json # it is this machine's
find . -type d -empty -delete # git would lose them
chmod -R u=rwX,go=rX .
rm -rf "$out"
mkdir -p "$out"
cp -R . "$out"
