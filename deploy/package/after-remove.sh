#!/bin/sh
# Runs once the package's files are gone. dpkg says "remove", then "purge" if that is wanted;
# rpm says how many versions stay.
#
# Neither deletes keys, settings or data: /var/lib/suffrage may hold a datastore, and on a K3s
# host the fence that keeps its server from joining again.
set -e
case "$1" in
remove | purge | 0) ;;
*) exit 0 ;;
esac

old=/usr/local/bin/suffrage
if [ "$(readlink $old)" = /usr/bin/suffrage ]; then rm $old; fi
if [ "$1" = purge ]; then
	rm -f $old.replaced /usr/local/lib/systemd/system/suffrage-*.replaced
fi
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi

for dir in /etc/suffrage /etc/suffrage-run /var/lib/suffrage /var/lib/suffrage-procedure; do
	[ ! -d $dir ] || rmdir $dir 2>/dev/null || echo "suffrage: $dir stays, with what is in it"
done
# A power cut must not bring back the links that started the services.
# Only recent changes are synced. A sync of a whole filesystem would write the pods' files too, and hold up etcd.
find -H /etc /usr/bin /usr/lib/systemd/system /usr/local/bin /usr/local/lib/systemd \
	-xdev -type d -cmin -2 -print0 2>/dev/null | xargs -0r sync || true # a directory may have gone meanwhile
if grep -qs '"k3s_released"' /var/lib/suffrage-standby/manifest.json; then
	echo "suffrage: K3s keeps its present role. This host is still in its fleet. To take it out, install the package again, and run: sudo suffrage leave"
elif [ -e /var/lib/suffrage-standby/manifest.json ]; then
	echo "suffrage: what 'suffrage standby prepare' changed on this host stays too. To undo it, install the package again, run 'sudo suffrage standby remove', and remove the package."
fi
