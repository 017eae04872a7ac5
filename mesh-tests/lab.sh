#!/bin/sh
# Builds the lab program, and prints its path. It is suffrage with three additions.
# The released program has none of them.
#
# Scripted samples: an agent reports what the file SUFFRAGE_LAB_SAMPLES says
# (mesh-tests/scripted). The build tag suffragelab adds them.
#
# Holds: a test can stop a controller before a step (mesh-tests/scripted/hold.go). The same tag adds them.
#
# A clock that can be moved: there is no namespace for a wall clock, and Go asks for no
# library that could be replaced. So a build overlay makes time.Now add SUFFRAGE_LAB_CLOCK,
# in seconds. That may also be the path of a file with eight bytes, the seconds as this machine
# writes a number. A change of that file moves the clocks of running programs. The monotonic
# clock and the times of files stay right.
#
# The clock makes Go compile every package again, which takes some minutes once.
# --no-clock leaves it out.
set -eu
cd "$(dirname "$0")/.."

out=$PWD/bin/suffrage-lab
overlay=

if [ "${1:-}" != --no-clock ]; then
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  # Go refuses overlays in the module cache, where it keeps a downloaded toolchain. A link gives that another path.
  case $(go env GOROOT) in "$(go env GOMODCACHE)"/*)
    ln -s "$(go env GOROOT)" "$work/go"
    export GOROOT="$work/go" PATH="$work/go/bin:$PATH" GOTOOLCHAIN=local ;;
  esac
  time=$(go env GOROOT)/src/time
  sed -E 's/^\tsec, nsec, mono := runtimeNow\(\)$/&\n\tsec += *labClock/' "$time/time.go" >"$work/time.go"
  if cmp -s "$time/time.go" "$work/time.go"; then
    echo "lab.sh: cannot add the clock to $time/time.go. Adapt this script to your version of Go, or pass --no-clock." >&2
    exit 1
  fi
  overlay=$work/overlay.json
  printf '{"Replace": {"%s": "%s", "%s": "%s"}}\n' "$time/time.go" "$work/time.go" \
    "$time/lab_clock.go" "$PWD/mesh-tests/scripted/testdata/clock.go" >"$overlay"
fi

go build -tags suffragelab -overlay="$overlay" -o "$out" ./cmd/suffrage
echo "$out"
