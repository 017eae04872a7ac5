#!/bin/sh
# Builds the lab program, and prints its path. It is suffrage with two additions, which a
# build overlay makes. The released program has neither.
#
# Scripted samples: an agent reports what the file SUFFRAGE_LAB_SAMPLES says
# (mesh-tests/scripted).
#
# A clock that can be moved: there is no namespace for a wall clock, and Go asks for no
# library that could be replaced. So the standard library's time.Now adds SUFFRAGE_LAB_CLOCK,
# in seconds. That may also be the path of a file with eight bytes, the seconds as this machine
# writes a number. A change of that file moves the clocks of running programs. The monotonic
# clock and the times of files stay right.
#
# The clock makes Go compile every package again, which takes some minutes once.
# --no-clock leaves it out.
set -eu
cd "$(dirname "$0")/.."

out=$PWD/bin/suffrage-lab
added=$PWD/mesh-tests/scripted/testdata
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
replaced=

# replace FILE OTHER compiles OTHER in the place of FILE.
replace() { replaced="$replaced${replaced:+, }\"$1\": \"$2\""; }

# edit FILE EXPRESSION compiles FILE as sed changes it.
edit() {
  copy=$work/$(basename "$1")
  sed -E "$2" "$1" >"$copy"
  if cmp -s "$1" "$copy"; then
    echo "lab.sh: $1 is not what this script knows how to change" >&2
    exit 1
  fi
  replace "$1" "$copy"
}

agent=$PWD/internal/service/agent
edit "$agent/probes.go" 's/^(func \(a \*Agent\) )(setUpProbes\()/\1real\u\2/'
edit "$agent/schedule.go" 's/^(func \(d \*dueTime\) )(advanceIfDue\()/\1real\u\2/'
edit "$agent/store.go" 's/^(func \(r \*store\) )((addSampleAt|addBound|recordTick|report)\()/\1real\u\2/'
replace "$agent/lab_script.go" "$added/agent.go"

if [ "${1:-}" != --no-clock ]; then
  time=$(go env GOROOT)/src/time
  edit "$time/time.go" 's/^\tsec, nsec, mono := runtimeNow\(\)$/&\n\tsec += *labClock/'
  replace "$time/lab_clock.go" "$added/clock.go"
fi

echo "{\"Replace\": {$replaced}}" >"$work/overlay.json"
go build -overlay "$work/overlay.json" -o "$out" ./cmd/suffrage
echo "$out"
