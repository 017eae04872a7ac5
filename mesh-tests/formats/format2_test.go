package formats

import (
	"encoding/json"
	"net/netip"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/service/admission"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
)

const format2 = "d22dfe0"

func TestCAAndHostList(t *testing.T) {
	enter(t, format2)
	list, err := admission.ListIn("etc").LoadList()
	wantRead(t, list, err, &identity.List{Number: 4, Hosts: []identity.RosterHost{firstHost(t)},
		Authority: netip.MustParseAddrPort("192.0.2.1:7404"), Voters: 3, First: []string{"h1"},
		Removed: []identity.Fingerprint{loadKey(t, "removed.key").Fingerprint()}, CA: string(readFile(t, "etc/ca.crt"))})
	ca, err := identity.LoadAuthority("etc")
	must(t, err)
	wantEqual(t, ca.Signed(list), true)
}

func TestInvitation(t *testing.T) {
	enter(t, format2)
	var store admission.Store
	must(t, json.Unmarshal(readFile(t, "etc/"+admission.InvitationsFile), &store))
	if store.UseCode([16]byte{9}, firstHost(t), noon) == nil {
		t.Error("a wrong code is accepted")
	}
	must(t, store.UseCode([16]byte{1, 2, 3}, firstHost(t), noon))
}

func TestRolloutAndMaintenance(t *testing.T) {
	enter(t, format2)
	ctx, kv := t.Context(), loadKeys(t)
	stored, err := etcd.LoadRollout(ctx, kv)
	wantRead(t, stored, err, &rollout.Rollout{ID: "r-1", Work: rollout.RunProgram, Program: "upgrade-k3s",
		To: &membership.Upgrade{What: "k3s", Version: "v1.36.4+k3s1"}, NoDrain: true, DeleteEmptyDirData: true,
		By: "anna", Reason: "patch",
		For: fitness.Duration(time.Hour), Soak: fitness.Duration(time.Minute), Begun: noon, Moved: later,
		State: rollout.Running, Snapshot: "one.db", Hosts: []rollout.Host{
			{Host: "h1", State: rollout.HostDone, Before: "run-1", Begun: noon, Given: true, Back: later},
			{Host: "h2", State: rollout.HostWaits},
		}})
	down, err := etcd.LoadDowntime(ctx, kv)
	wantRead(t, down, err, &membership.Downtime{Host: "h2", Member: "a2", By: "anna", Reason: "new fan", Since: noon, Until: later})
	policy, err := etcd.LoadPolicy(ctx, kv)
	wantRead(t, policy.Mode, err, &etcd.Said[string]{Value: "lead", By: "anna", At: later})
	changes, err := etcd.LogEntries(ctx, kv, 10)
	wantRead(t, changes, err, []etcd.LogEntry{
		{At: later, By: "anna", What: "mode lead"},
		{At: noon, By: "anna", What: "host down h2", Reason: "new fan"},
	})
}
