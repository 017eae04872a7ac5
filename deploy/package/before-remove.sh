#!/bin/sh
# Runs before the package's files go. dpkg says "remove" or "upgrade"; rpm says how many
# versions stay.
set -e
case "$1" in
remove | 0) ;;
*) exit 0 ;;
esac
[ -d /run/systemd/system ] || exit 0

runs() {
	case $(systemctl is-active "$1") in
	active | activating | reloading | deactivating) return 0 ;;
	esac
	return 1
}
if runs suffrage-member; then
	cat >&2 <<-END
		suffrage: not removed, because suffrage-member runs here: it is this host's etcd.
		  Move its vote to another host first: suffrage swap
		  Then, or if this is the fleet's last host, run: sudo suffrage leave
	END
	exit 1
fi
if runs suffrage-endpoint.socket; then
	cat >&2 <<-END
		suffrage: not removed, because clients on this host reach etcd through suffrage-endpoint.socket.
		  Give them the address of a voter first.
		  Then run: sudo systemctl disable --now suffrage-endpoint.socket
	END
	exit 1
fi

# K3s's guards pass once the program is gone. Exit status 1 says that this would start what they hold off.
guards_k3s=
[ ! -e /etc/systemd/system/suffrage-agent.service.d/suffrage.conf ] || guards_k3s=yes
if [ -n "$guards_k3s" ]; then
	suffrage standby remove --for-package --dry-run >/dev/null || [ $? != 1 ]
fi

# standby prepare enables these again when the package is back.
services="suffrage-address suffrage-authority suffrage-controller suffrage-agent"
stopped=/var/lib/suffrage-standby/stopped-services
if [ -e /var/lib/suffrage-standby/manifest.json ]; then
	for service in $services; do
		if systemctl is-enabled --quiet "$service"; then echo "$service.service"; fi
	done >>$stopped
	sync $stopped
fi
# shellcheck disable=SC2086 # it has several words
systemctl disable --quiet --now $services
systemctl disable --quiet suffrage-member

# Without the program, the fence in K3s's units would refuse a later K3s, and nothing could say why.
if [ -n "$guards_k3s" ]; then
	status=0
	suffrage standby remove --for-package || status=$?
	if [ $status = 1 ]; then
		echo "suffrage: not removed, and its services are stopped. To start them again, run: sudo suffrage standby prepare" >&2
		exit 1
	elif [ $status != 0 ]; then
		echo "suffrage: K3s's units keep Suffrage's drop-ins. To remove them, install the package again, and run: sudo suffrage leave" >&2
	fi
fi
