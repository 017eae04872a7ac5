package settings

import (
	"fmt"
	"testing"

	"suffrage/internal/rules/distro"
)

func TestEffectOf(t *testing.T) {
	for _, tt := range []struct {
		key       string
		etcd, k3s Effect
	}{
		{"controller.limits.wal_fsync", Live, Live},
		{"agent.expose_metrics", Live, Live},
		{"controller.soak", RestartsController, RestartsController},
		{"maintenance.window", RestartsController, RestartsController},
		{"maintenance.reboot", RestartsController, RestartsController}, // a shared window sets it
		{"agent.period", RestartsAgent, RestartsAgent},
		{"snapshots.at", RestartsAgent, RestartsAgent},
		{"member.quota", NeedsEtcdRestart, RestartsAgent},
		{"agent.zone", NeedsAgentRestart, NeedsAgentRestart},
		{"controller.mode", NeedsAgentRestart, NeedsAgentRestart},
	} {
		if etcd, k3s := EffectOf(distro.Etcd, tt.key), EffectOf(distro.K3s, tt.key); etcd != tt.etcd || k3s != tt.k3s {
			t.Errorf("%s: %d with Suffrage's etcd and %d with K3s, want %d and %d", tt.key, etcd, k3s, tt.etcd, tt.k3s)
		}
	}
}

// A shared key may also set others. If one of those waited for root, the shared one would never apply by itself.
func TestSharedSettingsNeedNoCommandBesideK3s(t *testing.T) {
	h := newSharingHost(t, "flavour: k3s")
	started := h.starts()
	stored := map[string]string{keyAt: "04:30", "snapshots.jitter": "1m", KeyWindow: "Sun 03:00-05:00", keyTimeZone: "Europe/Berlin",
		keyExpose: "true", keySeparate: "true", KeyKeep: "9", KeyHeartbeat: "400ms"}
	for _, k := range sharedKeys {
		if stored[k.key] == "" {
			stored[k.key] = k.most
		}
	}

	s := h.copiesAll(stored)
	f := s.Facts(started)
	if len(f.Problems) > 0 || len(f.Fleet) != len(sharedKeys) {
		t.Fatalf("the host has taken only %v: %q", f.Fleet, f.Problems)
	}
	if changes := s.ChangesSince(started); len(f.Pending) > 0 || !changes.IsDue(RestartsAgent) || !changes.IsDue(RestartsController) {
		t.Errorf("%q are pending, and the changes are %v", f.Pending, changes)
	}
}

func TestEditOfRootHoldsBackOtherRestarts(t *testing.T) {
	changes := Changes{Live: {"controller.limits.wal_fsync"}, RestartsAgent: {"snapshots.keep"}, NeedsAgentRestart: {"agent.zone"}}
	if pending := fmt.Sprint(changes.Pending()); changes.IsDue(RestartsAgent) || pending != "[agent.zone snapshots.keep]" {
		t.Errorf("the restart is due: %t, and %s are pending", changes.IsDue(RestartsAgent), pending)
	}
}
