#!/usr/bin/env bash
# released.sh RELEASE: builds a released commit and prints its folder. All clones share
# that folder, which is in the user's cache:
#
#   tree             the source
#   suffrage         the program
#   decisions.jsonl  only for the last release: what its Decide said in each situation of
#                    membership/testdata/decide, and each new answer in simulated operations
set -euo pipefail
cd "$(dirname "$0")/.."
release=${1:-} list=mesh-tests/upgrade/releases.txt
if ! read -r _ commit < <(awk -v name="$release" '/^[^#]/ && $1 == name ""' $list); then
  echo "released.sh: '$release' is not a release. See $list." >&2
  exit 2
fi
read -r last _ < <(tail -n 1 $list)
keep=$PWD/mesh-tests/upgrade/testdata/keep.go

if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
  echo "released.sh: the released commit $commit is not in this clone. Run: git fetch --unshallow" >&2
  exit 1
fi
cache=${XDG_CACHE_HOME:-$HOME/.cache}/suffrage/releases
mkdir -p "$cache"
cache=$(cd "$cache" && pwd -P) # tests compare the program's path with /proc/PID/exe
digest=$({ echo "$commit $last"; go env GOVERSION GOARCH; cat mesh-tests/released.sh "$keep"; } | sha256sum)
out=$cache/$release-${digest:0:12}

# One clone builds, and the others wait for it. A finished folder never changes, so its users need no lock.
exec 9>"$cache/$release.lock"
flock 9
if [ -d "$out" ]; then
  touch "$out"
  echo "$out"
  exit
fi
echo "building the released commit $release (once)" >&2
# Another clone may be using the build of another script or Go version. So only those unused for a week go.
find "$cache" -maxdepth 1 -name "$release-*" -mtime +7 -exec rm -rf {} +
work=$cache/$release.part
rm -rf "$work"
trap 'rm -rf "$work"' EXIT
export CGO_ENABLED=0 # the program also runs on booted hosts, which have another libc
# The program takes its version from git, so it is built in a clone.
git clone --quiet --shared --no-tags --no-checkout . "$work/tree"
cd "$work/tree"
git checkout --quiet "$commit"
go build -buildvcs=true -o ../suffrage ./cmd/suffrage
rm -rf .git

# The release's tests decide; keep.go writes down from what, and what. An overlay leaves the tree as it is.
record_decisions() {
  sed -E 's/Decide\((f|s\.fleet)\.inputs\(\)\)$/Keep(c.Pos, \1.inputs())/' membership/script_test.go >../script_test.go
  sed 's/membership\.Decide(in)$/membership.Keep("", in)/' membership/memtest/controller.go >../controller.go
  if cmp -s membership/script_test.go ../script_test.go || cmp -s membership/memtest/controller.go ../controller.go; then
    echo "released.sh: the tests of $release call Decide in a new way. Adapt the sed commands of this script." >&2
    exit 1
  fi
  printf '{"Replace": {"%s": "%s", "%s": "%s", "%s": "%s"}}\n' \
    "$PWD/membership/keep.go" "$keep" \
    "$PWD/membership/script_test.go" "$work/script_test.go" \
    "$PWD/membership/memtest/controller.go" "$work/controller.go" >../overlay.json
  export SUFFRAGE_KEEP=$work/decisions.jsonl SUFFRAGE_SEEDS=200
  go test -count=1 -overlay "$work/overlay.json" -run 'TestDecide$' ./membership >&2
  go test -count=1 -overlay "$work/overlay.json" -run 'TestSimulation$' ./membership/memtest >&2
  rm "$work"/*.go "$work/overlay.json"
}
[ "$release" != "$last" ] || record_decisions
mv "$work" "$out"
echo "$out"
