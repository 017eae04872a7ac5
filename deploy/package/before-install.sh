#!/bin/sh
# Runs before any file is replaced: as the package's script, and at the start of `make install`.
#
# A running fleet upgrades only from the last release. An older controller must not decide beside this version.
set -e
[ -d /run/systemd/system ] || exit 0
systemctl is-active --quiet suffrage-controller.service || exit 0

installed=$(PATH=/usr/local/bin:/usr/bin suffrage version 2>/dev/null) || installed= # the oldest build lacks this command
case ${installed##* version } in
"0.3.0-dev b39428a" | 0.3.0 | 0.3.[1-9]* | 0.[4-9].* | 0.[1-9][0-9].* | [1-9]*) exit 0 ;;
esac

cat >&2 <<-END
	suffrage: not installed, because the controller on $(uname -n) is older than 0.3.0.
	  etcd and K3s keep running through these steps:
	  1. Wait until this shows no open operation: sudo suffrage status
	  2. On every host, run: sudo systemctl stop suffrage-controller
	  3. Install this version on every host.
	  4. On every host, run: sudo systemctl start suffrage-controller
	  5. Do the steps for your version in CHANGELOG.md, beside the manual.
END
exit 1
