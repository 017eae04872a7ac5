#!/usr/bin/env bash
# grafana.sh: installs Grafana's library @grafana/data as grafana/package-lock.json pins it, and prints its node_modules.
# They stay outside the tree, under a key of the lock file. npm must be on the PATH.
#
# To upgrade it, run this in grafana/. The last flag keeps your registry's host out of the lock file:
#   npm install --package-lock-only --legacy-peer-deps --save-exact @grafana/data@VERSION --omit-lockfile-registry-resolved
set -euo pipefail
cd "$(dirname "$0")/grafana"

cache=${XDG_CACHE_HOME:-$HOME/.cache}/suffrage
folder=$cache/grafana-$(sha256sum <package-lock.json | cut -c1-16)
if [ ! -d "$folder" ]; then
  echo "fetching @grafana/data from npm (once)" >&2
  mkdir -p "$cache"
  work=$(mktemp -d "$cache/.grafana-XXXXXX")
  trap 'rm -rf "$work"' EXIT
  cp package.json package-lock.json "$work"
  # Its peer dependencies would bring a linter. No package may run a script.
  (cd "$work" && npm ci --legacy-peer-deps --ignore-scripts --no-audit --no-fund --loglevel=error >&2)
  rm -rf "$cache"/grafana-????????????????
  mv "$work" "$folder" # at once: half a package is never used
fi
echo "$folder/node_modules"
