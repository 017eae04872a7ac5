package main

import (
	"slices"
	"strings"
	"testing"
)

// releasedPaths are the places in the manual's numbered folders that the last release names.
var releasedPaths = strings.Fields(`
	2-install/ansible.md 2-install/docker.md 2-install/docker.md#commands 2-install/docker.md#leave 2-install/firewall.md
	2-install/firewall.md#let-others-in 2-install/k3s.md 2-install/requirements.md 2-install/requirements.md#unsafe-versions-of-etcd
	2-install/uninstall.md 3-activate/marks.md 3-activate/mode.md 3-activate/neighbours.md 3-activate/neighbours.md#conditions
	3-activate/neighbours.md#static-pods 3-activate/observability.md 3-activate/report.md 3-activate/report.md#from-all-hosts
	4-operate/api.md 4-operate/database.md 4-operate/database.md#k3s-keeps-restarting 4-operate/database.md#repair
	4-operate/k3s-procedures.md#let-a-server-join-again 4-operate/kubernetes.md 4-operate/no-spare.md 4-operate/notify.md
	4-operate/reboot.md 4-operate/shared-lease.md 4-operate/snapshots.md 4-operate/snapshots.md#s3 4-operate/upgrade.md#upgrade-k3s
	4-operate/votes.md 4-operate/web-ui.md 5-trouble/recovery.md 5-trouble/recovery.md#a-copied-or-moved-host
	5-trouble/recovery.md#a-damaged-or-outdated-datastore 5-trouble/recovery.md#a-fleet-that-was-set-up-by-hand
	5-trouble/recovery.md#cancel-a-restore 5-trouble/recovery.md#if-the-voters-find-no-quorum
	5-trouble/recovery.md#the-first-host-was-reinstalled 5-trouble/recovery.md#when-old-voters-return 5-trouble/restore.md
	5-trouble/symptoms.md 6-other/address.md 6-other/adopt.md 6-other/by-hand.md 6-other/endpoint.md 6-other/install.md 6-other/observe.md
	6-other/observe.md#repair-a-datastore 6-other/your-etcd.md 7-background/authority.md 7-background/authority.md#what-a-thief-can-do
	7-background/fitness.md 7-background/fitness.md#a-disk-that-ignores-fsync 7-background/k3s.md
	7-background/k3s.md#an-address-for-kubectl 7-background/k3s.md#cluster-wide-settings
	7-background/k3s.md#settings-that-stay-on-their-host 7-background/k3s.md#where-k3s-keeps-its-data
	7-background/k3s.md#while-k3s-restarts 7-background/performance.md#the-time-of-a-write 7-background/performance.md#with-a-real-k3s
	7-background/swap.md#damaged-data 7-background/swap.md#the-fence`)

func TestReleasedPathsStay(t *testing.T) {
	for _, place := range releasedPaths {
		name, anchor, _ := strings.Cut(place, "#")
		page := contentOf(t, "../../docs/"+name)
		if anchor != "" && !slices.Contains(anchors(page, "#+"), anchor) {
			t.Errorf("docs/%s has no heading for #%s, which a release prints", name, anchor)
		}
	}
}
