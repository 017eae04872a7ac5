#!/usr/bin/env bash
# patroni.sh: prints a folder that has Debian's etcdctl, and its patroni with PostgreSQL. The packages
# that this machine lacks are unpacked, not installed, because they would start services.
set -euo pipefail

cache=${XDG_CACHE_HOME:-$HOME/.cache}/suffrage/patroni
if [ ! -x "$cache/bin/patroni" ]; then
  command -v apt-get >/dev/null || { echo "TestPatroni needs apt. Run it on Debian or Ubuntu." >&2; exit 1; }
  echo "fetching Debian's patroni, postgresql and etcd-client (once)" >&2
  mkdir -p "${cache%/*}"
  work=$(mktemp -d "${cache%/*}/.patroni-XXXXXX")
  trap 'rm -rf "$work"' EXIT
  cd "$work"
  fetch() {
    apt-get -s install --no-install-recommends --no-upgrade python3-etcd python3-idna patroni etcd-client postgresql |
      awk '$1 == "Inst" { print $2 }' | xargs apt-get -q download patroni etcd-client >&2
  }
  fetch || { apt-get -q update >&2 && fetch; }
  for deb in *.deb; do nice dpkg-deb -x "$deb" root; done
  mkdir -p root/bin
  ln -s ../usr/bin/etcdctl root/bin
  cat >root/bin/patroni <<'END'
#!/bin/sh
root=$(dirname "$0")/..
for postgres in "$root"/usr/lib/postgresql/*/bin /usr/lib/postgresql/*/bin; do PATH=$PATH:$postgres; done
for lib in "$root"/usr/lib/*-linux-*; do export LD_LIBRARY_PATH="$lib"; done
PYTHONPATH=$root/usr/lib/python3/dist-packages exec /usr/bin/python3 "$root/usr/bin/patroni" "$@"
END
  chmod +x root/bin/patroni
  rm -rf "$cache"
  mv root "$cache" # at once: half a package is never used
fi
echo "$cache/bin"
