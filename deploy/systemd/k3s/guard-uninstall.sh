# shellcheck shell=sh
# The uninstall script of the K3s agent reads this file after it has stopped K3s, and before it removes anything.
# That script spares a server by itself only if K3s's installer wrote its unit. A tombstone marks a removed member.
if test -d "@DATASTORE@/member/wal" && test ! -e "@DATASTORE@/tombstone" && test ! -e "@SERVER_FILE@"; then
	set +x
	unit=@SERVER@
	test ! -e "@FENCE@" || unit=@AGENT@
	cat >&2 <<-END
		K3s was not uninstalled: Suffrage has made @HOST@ a server, and this script would delete its datastore.
		K3s is stopped now. To start it again, run: sudo systemctl start $unit
		To uninstall K3s, first move the vote to another host (docs/4-operate/votes.md).
		If you want to lose this datastore, run: sudo rm -r @DATASTORE@/member
		Then run this script again.
	END
	exit 1
fi
