#!/usr/bin/env bash
# conda.sh NAME PROGRAM PACKAGE...: prints the folder that has a program. What this machine has is taken;
# else conda-forge's packages, by micromamba, outside the tree. With CONDA_ONLY=1 it is always those.
set -euo pipefail

name=$1 program=$2
shift 2
if [ -z "${CONDA_ONLY:-}" ] && command -v "$program" >/dev/null; then
  dirname "$(command -v "$program")"
  exit
fi
cache=${XDG_CACHE_HOME:-$HOME/.cache}/suffrage/$name
if [ ! -x "$cache/bin/$program" ] || [ -e "$cache.part" ]; then
  if ! command -v micromamba >/dev/null; then
    echo "conda.sh: install micromamba, which fetches $*." >&2
    [ -n "${CONDA_ONLY:-}" ] || echo "Or put $program on the PATH." >&2
    exit 1
  fi
  echo "fetching conda-forge's $* (once)" >&2
  mkdir -p "${cache%/*}"
  touch "$cache.part" # half a package is never used
  rm -rf "$cache"
  micromamba create -y -q -p "$cache" -c conda-forge "$@" >&2
  rm "$cache.part"
fi
echo "$cache/bin"
