package formats

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/membership/timeline"
	"suffrage/snapshots"
)

const format1 = "6d1e44e"

var peers = map[string]string{"h1": "https://127.0.0.1:2380"}

func TestDatastore(t *testing.T) {
	enter(t, format1)
	must(t, exec.Command("tar", "-xzf", "databases.tar.gz").Run())
	id, err := member.IdentityOf("data/etcd")
	must(t, err)
	standing, err := host.StandingOf("data", "data/etcd", func(string) (string, string) { return id.Cluster, id.Member })
	wantRead(t, standing, err, host.Standing{Datastore: true, Cluster: id.Cluster, Member: id.Member, Role: "voter",
		Record: &host.Cluster{ID: id.Cluster, Member: id.Member, Token: "first", Members: peers, By: "create", At: noon, Made: true}})
	wantAllKeys(t, startEtcd(t, "data/etcd"))
}

func TestSnapshot(t *testing.T) {
	enter(t, format1)
	must(t, exec.Command("tar", "-xzf", "databases.tar.gz").Run())
	file, err := snapshots.Latest("data/snapshots")
	wantRead(t, file.Host, err, "h1")
	dir := t.TempDir() + "/etcd"
	_, err = snapshots.Restore(t.Context(), file.Path, snapshots.RestoreOptions{Dir: dir, Name: "h1", Cluster: peers, Bump: 1000})
	must(t, err)
	wantAllKeys(t, startEtcd(t, dir))
}

// wantAllKeys compares an etcd with what the release has read from its own.
func wantAllKeys(t *testing.T, kv clientv3.KV) {
	t.Helper()
	got, want := map[string]string{}, map[string]string{}
	must(t, json.Unmarshal(readFile(t, "etcd.json"), &want))
	all, err := kv.Get(t.Context(), "/", clientv3.WithPrefix())
	must(t, err)
	for _, pair := range all.Kvs {
		got[string(pair.Key)] = string(pair.Value)
	}
	wantEqual(t, got, want)
	wantEqual(t, got["/registry/greeting"], "hello")
}

func TestPolicyMarksAndRequest(t *testing.T) {
	enter(t, format1)
	ctx, kv := t.Context(), loadKeys(t)
	say := func(reason string) *membership.Say {
		return &membership.Say{Value: true, By: "anna", At: noon, Reason: reason}
	}
	policy, err := etcd.LoadPolicy(ctx, kv)
	wantRead(t, policy, err, etcd.Policy{
		Mode:   &etcd.Said[string]{Value: membership.Active, By: "anna", At: noon},
		Paused: say("upgrade"),
		Stop:   &membership.Stop{Operation: "op-1", By: "anna", At: noon, Reason: "too slow"},
		Target: &etcd.Said[int]{Value: 5, By: "anna", At: noon, Reason: "two racks"},
	})
	marks, err := etcd.Marks(ctx, kv)
	wantRead(t, marks, err, map[string]membership.Mark{
		"h1": {Eligible: say("wired"), Pinned: say("in the rack"), Cleared: say("new disk")},
	})
	request, err := etcd.LoadRequest(ctx, kv)
	wantRead(t, request, err, &membership.Request{Target: 5, By: "anna", At: noon, Reason: "two racks"})
}

func TestLeaseAndHistory(t *testing.T) {
	enter(t, format1)
	ctx, kv := t.Context(), loadKeys(t)
	op := membership.Operation{ID: "op-1", Out: "h3", In: "h4", OutMember: "a3", InMember: "a4", InPeer: "https://192.0.2.4:2380",
		By: "anna", Why: "slow disk", ClusterID: "c1", MembersBefore: []string{"a1", "a2", "a3"}, Begun: noon, Term: 7,
		Steps:    []membership.StepRecord{{Name: "snapshot", Begun: noon, Ended: later}},
		Snapshot: &membership.SnapshotRef{Host: "h1", File: "one.db", Revision: 9, Size: 4096}}
	open, held, err := etcd.OwnLease(kv).Open(ctx)
	wantRead(t, open, err, &op)
	wantEqual(t, held, lease.Record{Holder: lease.Holder{Host: "h1", Instance: "1"}, Term: 7, Duration: fitness.Duration(time.Minute),
		Renewals: 3, Since: noon, Purpose: "swap", Journal: held.Journal})

	op.Outcome, op.Ended = membership.Completed, later
	ended, err := etcd.Operations(ctx, kv, 10)
	wantRead(t, ended, err, []membership.Operation{op})
	voters, err := etcd.LoadRecord(ctx, kv)
	wantRead(t, voters, err, etcd.Record{ClusterID: "c1", Members: op.MembersBefore, Since: noon, Changed: noon})
}

func TestKeysAndCertificates(t *testing.T) {
	enter(t, format1)
	roster, err := settings.Settings{Dir: "etc", Data: "data"}.HostList().Load()
	must(t, err)
	wantEqual(t, roster.Hosts(), []identity.RosterHost{firstHost(t)})
	ca, err := identity.LoadAuthority("etc")
	must(t, err)
	cert, err := identity.LoadCertificate("etc/host.crt")
	must(t, err)
	then := cert.NotBefore.AddDate(0, 0, 2)
	if problems := identity.CheckCertificate(cert, firstHost(t), []*x509.Certificate{ca.Certificate()}, then); len(problems) > 0 {
		t.Errorf("the release's certificate is refused: %v", problems)
	}
}

func TestFences(t *testing.T) {
	enter(t, format1)
	for dir, why := range map[string]string{"prepared": "standby prepare at 2026-03-01T12:00:00Z", "removed": "member a3 was removed"} {
		fence, ok := errors.AsType[*host.FencedError](host.Fenced(dir))
		if !ok || !strings.Contains(fence.Why, why) || fence.Prepared != (dir == "prepared") {
			t.Errorf("the fence in %s is %v, want one that says %q", dir, fence, why)
		}
	}
}

// The file has every key of the release, and an unknown key is an error.
func TestSettings(t *testing.T) {
	enter(t, format1)
	text := bytes.Replace(readFile(t, "etc/suffrage.yaml"), []byte("data: /var/lib/suffrage"), []byte("data: "+t.TempDir()), 1)
	s, err := settings.Parse("etc/suffrage.yaml", text) // it also reads the shared settings in that folder
	wantRead(t, s.Host, err, "h1")
	wantEqual(t, s.Agent.PingTimeout.Std(), 2500*time.Millisecond)
	wantEqual(t, s.Member.Quota, 2<<30)
	wantEqual(t, s.Controller.Limits.WALFsync.Std(), 10*time.Millisecond)
}

func TestRecordings(t *testing.T) {
	enter(t, format1)
	in, err := membership.ReadInputs(readFile(t, "data/decisions/*.json"))
	must(t, err)
	if d := membership.Decide(in); d.Plan == nil || d.Plan.Out != "h3" || d.Plan.In != "h4" {
		t.Errorf("the release planned to swap h3 for h4, and this tree decides: %v", d)
	}
	m, err := timeline.ReadMoment(readFile(t, "data/decisions/*.jsonl"))
	wantRead(t, m.Kind, err, membership.Planned)
	wantEqual(t, []string{m.Out, m.In}, []string{"h3", "h4"})
	wantEqual(t, m.Voters, []string{"h1", "h2", "h3"})
}
