#!/bin/sh
# Runs once the files are in place: as the package's script, for the first installation and
# for each upgrade, and at the end of `make install`. Running it again changes nothing.
#
# It never restarts suffrage-member, which is this host's etcd.
set -e
case "$1" in abort-*) exit 0 ;; esac # dpkg: a removal or an upgrade was refused, and nothing changed

# What was installed by hand below /usr/local comes first wherever systemd, a shell or man
# looks. The program and the units are kept as FILE.replaced.
if [ "$1" != make ]; then
	old=/usr/local/bin/suffrage new=/usr/bin/suffrage
	if [ -f $old ] && [ ! -L $old ]; then
		ln -f $old $old.replaced
		ln -sfn $new $old.new
		mv -f $old.new $old # at once: a service may start it at any moment
		echo "suffrage: $new replaces $old, which is now $old.replaced"
	fi
	for unit in address.service address.target agent.service authority.service controller.service follow.service handover.service hold.service hold.socket member.service run@.service seal.service endpoint.socket; do
		old=/usr/local/lib/systemd/system/suffrage-$unit new=/usr/lib/systemd/system/suffrage-$unit
		# The owner's socket may listen at another address.
		if [ $unit = endpoint.socket ] && ! cmp -s "$old" "$new"; then continue; fi
		if [ -f "$old" ]; then
			mv -f "$old" "$old.replaced"
			# What starts the unit at boot is a link to its file.
			find /etc/systemd/system -type l -lname "$old" -exec ln -sfn "$new" {} \;
			echo "suffrage: $new replaces $old, which is now $old.replaced"
		fi
		own=/etc/systemd/system/suffrage-$unit
		if [ -f "$own" ] && [ ! -L "$own" ]; then
			echo "suffrage: systemd uses $own, and not the package's unit. If you did not write that file, remove it, then run: systemctl daemon-reload" >&2
		fi
	done
	rules=/etc/polkit-1/rules.d/50-suffrage.rules
	if cmp -s "$rules" /usr/share/polkit-1/rules.d/50-suffrage.rules; then rm "$rules"; fi
	rm -f /usr/local/lib/sysusers.d/suffrage.conf /usr/local/share/man/man1/suffrage*.1* /usr/local/share/man/man5/suffrage.yaml.5* \
		/usr/local/share/bash-completion/completions/suffrage /usr/local/share/zsh/site-functions/_suffrage /usr/local/share/fish/vendor_completions.d/suffrage.fish
	rm -rf /usr/local/share/doc/suffrage/README.md /usr/local/share/doc/suffrage/CHANGELOG.md \
		/usr/local/share/doc/suffrage/docs /usr/local/share/doc/suffrage/deploy # runbooks beside them are the owner's
fi

if ! getent passwd suffrage >/dev/null; then
	if command -v systemd-sysusers >/dev/null; then
		systemd-sysusers suffrage.conf
	else
		useradd --system --home-dir /var/lib/suffrage --shell /usr/sbin/nologin suffrage
	fi
fi
if [ ! -e /etc/suffrage ]; then
	if [ -e /etc/rancher/k3s ] || [ -e /var/lib/rancher/k3s ]; then
		install -d -m 0755 /etc/suffrage # with K3s the services run as root
	else
		install -d -o suffrage -g suffrage -m 0750 /etc/suffrage
	fi
fi
[ -e /etc/suffrage-run ] || install -d -m 0755 /etc/suffrage-run # for suffrage rollout run

# A power cut must lose neither the files nor the user. rpm does not sync by default, nor dpkg what this script has changed.
# Only recent changes are synced. A sync of a whole filesystem would write the pods' files too, and hold up etcd.
find -H /etc /usr/bin /usr/lib/systemd/system /usr/lib/sysusers.d /usr/share/polkit-1 /usr/local/bin /usr/local/lib/systemd \
	-xdev \( -type f -o -type d \) -cmin -2 -print0 2>/dev/null | xargs -0r sync || true # a file may have gone meanwhile

[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
# An agent does not start if the drop-ins of an older version lack a line that it needs.
# After a removal of the package, the services are off, and K3s's units lack the guards against a second cluster.
manifest=/var/lib/suffrage-standby/manifest.json
was_removed() { [ -e /var/lib/suffrage-standby/stopped-services ] || grep -q '"k3s_released"' $manifest; }
if [ -e $manifest ] && { systemctl is-enabled --quiet suffrage-agent || was_removed; }; then
	suffrage standby prepare --for-package >/dev/null || echo "suffrage: this host may lack something new. To see what, run: sudo suffrage standby check" >&2
fi
invoke=systemctl
[ "$1" != configure ] || invoke=deb-systemd-invoke # it obeys policy-rc.d
$invoke try-restart suffrage-agent.service suffrage-authority.service suffrage-controller.service suffrage-address.service || echo "suffrage: a service did not restart. To see why, run: journalctl -u suffrage-agent -u suffrage-controller -u suffrage-authority -u suffrage-address" >&2
