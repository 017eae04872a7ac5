#!/bin/sh
# install.sh PROGRAM: installs Suffrage as its packages do. `make install` runs it, and it
# lies beside the program in the .tar.gz.
#
# PREFIX is /usr/local unless you say otherwise. With DESTDIR it only writes files there: no
# user is made and no service restarted. RUN is a program that works on this machine, where
# PROGRAM is for another kind of processor.
#
# The services run only from /usr and /usr/local. With another PREFIX it changes nothing outside that directory.
set -eu
umask 022 # every user reads the man pages and the completions
here=$(dirname "$0")
program=$1
PREFIX=${PREFIX:-/usr/local} DESTDIR=${DESTDIR:-} RUN=${RUN:-$program}

PREFIX=$(realpath -ms -- "$PREFIX")
case $PREFIX in /usr | /usr/local) system=yes ;; *) system= ;; esac

if [ -z "$DESTDIR" ]; then
	if [ "$PREFIX" = /usr/local ] && [ -e /usr/lib/systemd/system/suffrage-agent.service ]; then
		echo "install.sh: Suffrage's package is installed here, and these files would hide it. Remove the package first, or install a newer one." >&2
		exit 1
	fi
	if [ "$(id -u)" != 0 ] && { [ -n "$system" ] || ! mkdir -p "$PREFIX" 2>/dev/null || [ ! -w "$PREFIX" ]; }; then
		echo "install.sh: only root can install below $PREFIX, so this runs: sudo $0 $program" >&2
		exec sudo PREFIX="$PREFIX" "$0" "$program"
	fi
	[ -z "$system" ] || "$here/before-install.sh"
fi

share=$DESTDIR$PREFIX/share units=$DESTDIR$PREFIX/lib/systemd/system rules=/usr/share/polkit-1/rules.d
[ "$PREFIX" = /usr ] || rules=/etc/polkit-1/rules.d # an older polkit does not read /usr/local

# replace MODE FILE: replaces a file with standard input. After a power cut there is the old file or the
# new one, and never an empty one: systemd takes an empty unit for a masked one.
replace() {
	new=${2%/*}/.${2##*/}.new
	install -D -m "$1" /dev/null "$new"
	cat >"$new"
	[ -n "$DESTDIR" ] || sync "$new"
	mv -f "$new" "$2"
}

replace 0755 "$DESTDIR$PREFIX/bin/suffrage" <"$program"

systemd=$here/systemd # as in the .tar.gz
[ -d "$systemd" ] || systemd=$here/../systemd
escaped=$(printf %s "$PREFIX" | sed 's/[&|\\]/\\&/g')
for unit in "$systemd"/suffrage-*; do
	text=$(sed "s|/usr/local/bin/suffrage|$escaped/bin/suffrage|" "$unit") # a pipe would hide an error of sed
	printf '%s\n' "$text" | replace 0644 "$units/${unit##*/}"
done
replace 0644 "$DESTDIR$PREFIX/lib/sysusers.d/suffrage.conf" <"$here/suffrage.sysusers"
if [ -n "$system$DESTDIR" ]; then
	replace 0644 "$DESTDIR/etc/needrestart/conf.d/suffrage.conf" <"$here/needrestart.conf" # it reads only /etc
	replace 0644 "$DESTDIR$rules/50-suffrage.rules" <"$systemd/suffrage.rules"
fi

rm -f "$share"/man/man1/suffrage*.1* "$share"/man/man5/suffrage.yaml.5*
"$RUN" man "$share/man" >/dev/null
gzip -n -9 "$share"/man/man1/suffrage*.1 "$share"/man/man5/suffrage.yaml.5

pages=$here # as in the .tar.gz
[ -d "$pages/docs" ] || pages=$here/../..
rm -rf "$share/doc/suffrage/docs" "$share/doc/suffrage/deploy"
(cd "$pages" && find README.md CHANGELOG.md docs deploy/grafana deploy/kube-prometheus deploy/prometheus -type f ! -name '*.go' ! -name '*.test.yml') | while read -r page; do
	install -D -m 0644 "$pages/$page" "$share/doc/suffrage/$page"
done

# completion SHELL FILE
completion() {
	install -d "$(dirname "$share/$2")"
	"$RUN" completion "$1" >"$share/$2"
	chmod 0644 "$share/$2"
}
completion bash bash-completion/completions/suffrage
completion zsh zsh/site-functions/_suffrage
completion fish fish/vendor_completions.d/suffrage.fish

[ -z "$DESTDIR" ] || exit 0

# A sync of the whole filesystem would write the pods' files too, and hold up etcd.
{
	find -H "$PREFIX" -maxdepth 3 -xdev -type d -cmin -2 -print0
	find -H "$share/doc/suffrage" "$share"/man/man[15]/suffrage* "$share"/*/*/*suffrage* -print0
} | xargs -0r sync

[ -z "$system" ] || exec "$here/after-install.sh" make
echo "Installed $PREFIX/bin/suffrage and its manual."
echo "The services do not run from there. On a fleet's host, use PREFIX=/usr/local."
