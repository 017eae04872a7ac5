#!/usr/bin/env bash
# chromium.sh: prints the Chromium that this machine has. Where there is none Debian's
# package is installed, which needs root: it brings forty libraries, so that unpacking
# it alone would not do.
set -euo pipefail

find() { command -v chromium || command -v chromium-browser || command -v google-chrome; }
find >/dev/null || "$(dirname "$0")/apt.sh" chromium
find
