#!/usr/bin/env bash
# apt.sh PACKAGE...: installs packages on Debian or Ubuntu. On other systems it says what to install, and fails.
set -euo pipefail
exec >&2 # the callers print a path

[ $# -gt 0 ] || exit 0
if ! command -v apt-get >/dev/null; then
  echo "The tests need packages that this machine lacks, and it has no apt."
  echo "Install them, and try again. Debian calls them:"
  printf '  %s\n' "$@"
  exit 1
fi
echo "installing $*"
apt-get update -q
DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends "$@"
