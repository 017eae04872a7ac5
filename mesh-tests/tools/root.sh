#!/usr/bin/env bash
# root.sh: builds the root of a Debian host with systemd as its first process and
# prints where it is. It needs root. The root is kept outside the tree, under a key
# of all that it is made of; older ones of its suite are removed. SUITE=bookworm is
# the Debian before, with systemd 252.
set -euo pipefail

keyring=/usr/share/keyrings/debian-archive-keyring.gpg

need() {
  local missing=()
  command -v systemd-nspawn >/dev/null || missing+=(systemd-container)
  command -v debootstrap >/dev/null || missing+=(debootstrap)
  command -v ip >/dev/null || missing+=(iproute2)
  command -v gpgv >/dev/null || command -v sqv >/dev/null || missing+=(gpgv)
  [ -e $keyring ] || missing+=(debian-archive-keyring)
  "$(dirname "$0")/apt.sh" "${missing[@]}"
}

# own_mirror prints the mirror of Debian that this machine's apt uses, if any. Without one, debootstrap takes its default.
own_mirror() {
  command -v apt-get >/dev/null || return 0
  # One that has a suite of Debian, and not only its updates, has the others too.
  apt-get indextargets --format '$(SITE) $(CODENAME) $(ORIGIN) $(COMPONENT)' 'Created-By: Packages' |
    awk '$2 !~ /-/ && $3 == "Debian" && $4 == "main" && !found++ { print $1 }'
}

[ "$(id -u)" = 0 ] || { echo "root.sh: booting hosts needs root" >&2; exit 1; }
need

suite=${SUITE:-trixie}
packages=systemd,systemd-sysv,dbus,libnss-systemd
# polkitd lets a user other than root start one unit (deploy/embed.go). It cannot
# be configured before the rest is.
more=polkitd
cache=${XDG_CACHE_HOME:-$HOME/.cache}/suffrage
key=$(echo "$suite $packages $more" | sha256sum | cut -c1-16)
root=$cache/root-$suite-$key
if [ ! -e "$root/etc/os-release" ]; then
  mirror=$(own_mirror)
  echo "building a root of Debian $suite (once; a minute or so)" >&2
  mkdir -p "$cache"
  rm -rf "$cache/root-$suite"-*
  work=$(mktemp -d "$cache/.root-XXXXXX")
  trap 'rm -rf "$work"' EXIT
  {
    nice debootstrap --keyring=$keyring --variant=minbase --include="$packages" "$suite" "$work/root" ${mirror:+"$mirror"} &&
      nice chroot "$work/root" apt-get install -y -q --no-install-recommends "$more" &&
      chroot "$work/root" apt-get clean
  } >"$work/log" 2>&1 || { tail -20 "$work/log" >&2; exit 1; }
  mv "$work/root" "$root" # at once: half a root is never used
fi
echo "$root"
