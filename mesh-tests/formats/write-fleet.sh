#!/usr/bin/env bash
# write-fleet.sh RELEASE: runs a fleet of a release, switches it off, and keeps its files in testdata/fleets. It needs root.
set -euo pipefail
cd "$(dirname "$0")"
released=$(../released.sh "${1:-}")
mkdir -p testdata/fleets
SUFFRAGE_RELEASED=$released go test -count=1 -v -run TestFleetMoves ../upgrade -store "$PWD/testdata/fleets/$1.tar.gz"
