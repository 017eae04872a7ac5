#!/bin/sh
# moved-pages.sh DOCS: writes a short page into the installed manual for each old path that a released
# program prints. That page leads to the present one. install.sh runs this.
set -eu
cd "$1"
umask 022

# A row has the old page, the new place, and perhaps an old heading. The first row of a page has no heading.
while read -r old new heading; do
	if [ -z "$heading" ]; then
		echo '# Moved' >"$old"
	else
		printf '\n## %s\n' "$heading" >>"$old"
	fi
	printf '\nRead [%s](%s).\n' "$new" "$new" >>"$old"
done <<'END'
address.md        6-other/address.md
adopt.md          6-other/adopt.md
ansible.md        2-install/ansible.md
authority.md      7-background/authority.md
authority.md      7-background/authority.md#what-a-thief-can-do           What a thief can do
commands.md       reference/json.md
database.md       4-operate/database.md
database.md       4-operate/database.md#repair                            Repair
docker.md         2-install/docker.md
endpoint.md       6-other/endpoint.md
etcd.md           reference/etcd.md
etcd.md           reference/etcd.md#new-connections                       New connections
etcd.md           reference/etcd.md#unsafe-versions                       Unsafe versions
howto.md          README.md#operate
howto.md          4-operate/reboot.md#take-a-host-down                    Take a host down
identity.md       7-background/authority.md
inputs.md         reference/inputs.md
install.md        6-other/install.md
install.md        6-other/by-hand.md                                      By hand
install.md        7-background/authority.md#the-files                     Renewal
install.md        7-background/authority.md#what-a-thief-can-do           If a file leaks
k3s-recovery.md   5-trouble/recovery.md
k3s.md            7-background/k3s.md
k3s.md            7-background/k3s.md#cluster-wide-settings               Cluster-wide settings
kubernetes.md     4-operate/kubernetes.md
kubernetes.md     4-operate/kubernetes.md#share-the-lease                 Share the Lease
leader.md         7-background/leader.md
notify.md         4-operate/notify.md
observability.md  3-activate/observability.md
observe.md        6-other/observe.md
orders.md         reference/protocol.md
protocol.md       reference/protocol.md
protocol.md       reference/protocol.md#the-fence                         The fence
recovery.md       5-trouble/recovery.md
recovery.md       5-trouble/recovery.md#a-copied-or-moved-host            A copied or moved host
recovery.md       5-trouble/recovery.md#a-damaged-or-outdated-datastore   A damaged or outdated datastore
recovery.md       5-trouble/recovery.md#a-fleet-that-was-set-up-by-hand   A fleet that was set up by hand
recovery.md       5-trouble/recovery.md#cancel-a-restore                  Cancel a restore
recovery.md       5-trouble/recovery.md#the-first-host-was-reinstalled    The first host was reinstalled
refusals.md       reference/refusals.md
refusals.md       reference/refusals.md#alarm                             alarm
refusals.md       reference/refusals.md#data-differs                      data-differs
refusals.md       reference/refusals.md#database-full                     database-full
refusals.md       reference/refusals.md#foreign-controller                foreign-controller
refusals.md       reference/refusals.md#identity-mismatch                 identity-mismatch
refusals.md       reference/refusals.md#lease-held                        lease-held
refusals.md       reference/refusals.md#many-clusters                     many-clusters
refusals.md       reference/refusals.md#member-unmapped                   member-unmapped
refusals.md       reference/refusals.md#membership-unknown                membership-unknown
refusals.md       reference/refusals.md#no-leader                         no-leader
refusals.md       reference/refusals.md#voter-down                        voter-down
report.md         3-activate/report.md
snapshots.md      4-operate/snapshots.md
snapshots.md      4-operate/snapshots.md#backups                          Backups
swap.md           7-background/swap.md
swap.md           7-background/swap.md#damaged-data                       Damaged data
your-etcd.md      6-other/your-etcd.md
END
