package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// oldPaths are the places in docs that released programs name, and that have moved.
var oldPaths = strings.Fields(`
	address.md adopt.md ansible.md authority.md#what-a-thief-can-do commands.md database.md#repair docker.md endpoint.md
	etcd.md#new-connections etcd.md#unsafe-versions howto.md#take-a-host-down identity.md inputs.md
	install.md#by-hand install.md#if-a-file-leaks install.md#renewal
	k3s-recovery.md k3s.md#cluster-wide-settings kubernetes.md#share-the-lease leader.md notify.md
	observability.md observe.md orders.md protocol.md#the-fence
	recovery.md#a-copied-or-moved-host recovery.md#a-damaged-or-outdated-datastore recovery.md#a-fleet-that-was-set-up-by-hand
	recovery.md#cancel-a-restore recovery.md#the-first-host-was-reinstalled
	refusals.md#alarm refusals.md#data-differs refusals.md#database-full refusals.md#foreign-controller
	refusals.md#identity-mismatch refusals.md#lease-held refusals.md#many-clusters refusals.md#member-unmapped
	refusals.md#membership-unknown refusals.md#no-leader refusals.md#voter-down
	report.md snapshots.md#backups swap.md#damaged-data your-etcd.md`)

// releasedPaths are the places in the manual's numbered folders that released programs name.
var releasedPaths = strings.Fields(`
	2-install/ansible.md 2-install/docker.md#commands 2-install/docker.md#leave 2-install/firewall.md#let-others-in 2-install/k3s.md
	2-install/requirements.md 2-install/uninstall.md 3-activate/mode.md 3-activate/neighbours.md#conditions 3-activate/observability.md
	3-activate/report.md#from-all-hosts 4-operate/api.md 4-operate/database.md#k3s-keeps-restarting 4-operate/database.md#repair
	4-operate/k3s-procedures.md#let-a-server-join-again 4-operate/kubernetes.md#share-the-lease 4-operate/notify.md 4-operate/reboot.md
	4-operate/shared-lease.md 4-operate/snapshots.md#s3 4-operate/votes.md 4-operate/web-ui.md
	5-trouble/recovery.md#a-copied-or-moved-host 5-trouble/recovery.md#a-damaged-or-outdated-datastore
	5-trouble/recovery.md#a-fleet-that-was-set-up-by-hand 5-trouble/recovery.md#cancel-a-restore
	5-trouble/recovery.md#if-the-voters-find-no-quorum 5-trouble/recovery.md#the-first-host-was-reinstalled
	5-trouble/recovery.md#when-old-voters-return 5-trouble/symptoms.md 6-other/address.md 6-other/adopt.md 6-other/by-hand.md
	6-other/endpoint.md 6-other/install.md 6-other/observe.md 6-other/your-etcd.md 7-background/authority.md#what-a-thief-can-do
	7-background/fitness.md 7-background/k3s.md#an-address-for-kubectl 7-background/k3s.md#cluster-wide-settings
	7-background/k3s.md#seen-with-a-real-k3s 7-background/k3s.md#settings-that-stay-on-their-host
	7-background/k3s.md#where-k3s-keeps-its-data 7-background/k3s.md#while-k3s-restarts 7-background/performance.md#the-time-of-a-write
	7-background/swap.md#damaged-data`)

func TestReleasedPathsStay(t *testing.T) {
	for _, place := range releasedPaths {
		name, anchor, _ := strings.Cut(place, "#")
		page := contentOf(t, "../../docs/"+name)
		if anchor != "" && !slices.Contains(anchors(page, "#+"), anchor) {
			t.Errorf("docs/%s has no heading for #%s, which a release prints", name, anchor)
		}
	}
}

func TestOldPathsOpenOnAHost(t *testing.T) {
	docs := installManual(t)
	open := func(t *testing.T, place string) string {
		t.Helper()
		name, anchor, _ := strings.Cut(place, "#")
		file := filepath.Join(docs, name)
		info, err := os.Stat(file)
		if err != nil {
			t.Fatal(err)
		}
		if info.Mode() != 0o644 {
			t.Errorf("%s has mode %s, want 0644", name, info.Mode())
		}
		page := contentOf(t, file)
		if anchor != "" && !slices.Contains(anchors(page, "#+"), anchor) {
			t.Errorf("%s has no heading for #%s", name, anchor)
		}
		return page
	}
	link := regexp.MustCompile(`\]\((.+)\)`)
	for _, place := range oldPaths {
		t.Run(place, func(t *testing.T) {
			page := open(t, place)
			links := link.FindAllStringSubmatch(page, -1)
			if len(links) == 0 || len(links) != len(anchors(page, "#+")) {
				t.Errorf("want one link below each heading:\n%s", page)
			}
			for _, to := range links {
				open(t, to[1])
			}
		})
	}
}

// installManual runs install.sh with a strict umask, and returns the installed folder docs. A script stands in
// for the program, which would write the man pages.
func installManual(t *testing.T) string {
	t.Helper()
	const standIn = `#!/bin/sh
		[ "$1" = man ] || exit 0
		mkdir -p "$2/man1" "$2/man5" && touch "$2/man1/suffrage.1" "$2/man5/suffrage.yaml.5"`
	root := t.TempDir()
	// The shell writes the script. A file that this process has open for writing can be "busy" in a parallel test's fork.
	const script = `umask 077; echo "$1" >"$RUN" && chmod +x "$RUN" && ../../deploy/package/install.sh "$RUN"`
	cmd := exec.CommandContext(t.Context(), "sh", "-c", script, "sh", standIn)
	cmd.Env = append(os.Environ(), "DESTDIR="+root, "PREFIX=/usr", "RUN="+filepath.Join(root, "stand-in"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("install.sh: %v\n%s", err, out)
	}
	return filepath.Join(root, "usr/share/doc/suffrage/docs")
}
