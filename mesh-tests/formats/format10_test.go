package formats

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/leaving"
	"suffrage/internal/host/standby"
	"suffrage/internal/host/standby/standbytest"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/rules/distro"
	"suffrage/internal/show/report"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/snapshots"
)

const format10 = "e338c087"

// The package was removed on a promoted agent whose controller was off, and is now installed again.
func TestStoppedServicesStartAgain(t *testing.T) {
	h, m := installOn(t, format10, "released", "server")
	_, err := h.Prepare(t.Context(), false)
	must(t, err)

	m.WantBoot("server", "after the installation")
	wantEqual(t, m.Units.Running["suffrage-agent.service"], true)
	wantEqual(t, m.Units.Running["suffrage-authority.service"], true)
	wantEqual(t, m.Units.Running["suffrage-controller.service"], false)
	wantEqual(t, m.Has(standby.StoppedServicesFile), false)
}

// The owner's cluster-domain hid the carried one when the package was removed, so only hidden.yaml has that.
func TestHiddenSettingsOutlastTheNextRemoval(t *testing.T) {
	h, m := installOn(t, format10, "released", "server")
	_, err := h.Prepare(t.Context(), false)
	must(t, err)
	k, err := h.Guest(t.Context())
	must(t, err)
	_, err = k.Update(t.Context(), guest.Facts{})
	must(t, err)

	next, err := k.Server.Settings(k3sDropIns)
	wantRead(t, next.Last("cluster-cidr").Value, err, "10.52.0.0/16")
	wantEqual(t, next.Last("cluster-domain").Value, "newer.example")

	m.Put(standbytest.K3sConfig, "token: secret\ncluster-domain: newer.example\ncluster-cidr: 10.62.0.0/16\n")
	_, err = leaving.Host{Host: h}.ReleaseK3s(t.Context(), false)
	must(t, err)
	_, hidden, _ := bytes.Cut(readFile(t, m.Path(k3sDropIns+"/"+additions.HiddenFile)), []byte("config.yaml.\n"))
	wantEqual(t, string(hidden), "cluster-domain: servers.example\ncluster-cidr: 10.52.0.0/16\n")
}

func TestRecordedReasonsWhyK3sIsOff(t *testing.T) {
	enter(t, format10)
	in, err := membership.ReadInputs(readFile(t, "data/decisions/*.inputs.json"))
	must(t, err)

	var want []fitness.K3sProblem
	for _, code := range []string{distro.K3sOff, distro.K3sReset, distro.DiskMissing, distro.DataMoved, distro.MarkerMissing} {
		want = append(want, fitness.K3sProblem{Code: code, Text: "K3s is off", Next: "start it"})
	}
	facts := in.View.Hosts[0].Facts
	wantEqual(t, facts.K3sProblems, want)
	wantEqual(t, facts.K3sJoinsAt, "192.0.2.9:6443")
	wantEqual(t, facts.K3sCarry, &fitness.K3sCarry{Unknown: []string{"new-flag"}})
}

func TestGatheredVotesInADecisionAndAnOutlook(t *testing.T) {
	enter(t, format10)
	var d membership.Decision
	must(t, json.Unmarshal(readFile(t, "decision.json"), &d))
	wantEqual(t, d.Destination.AfterLeaderMove, membership.WriteCost{Write: 0.05, Degraded: 0.1})
	wantEqual(t, d.Destination.Gathered, []string{"h1", "h4"})

	notes := map[membership.NoteCode]string{}
	for _, n := range d.Notes {
		notes[n.Code] = n.Advice.String()
	}
	wantEqual(t, notes, map[membership.NoteCode]string{
		membership.VotesGather: "The votes would be in one place.", membership.K3sUntested: "h1 runs a newer K3s than those tested."})

	outlooks, err := report.ReadOutlooks("outlooks", bytes.NewReader(readFile(t, "data/decisions/*"+control.OutlookSuffix)))
	wantRead(t, len(outlooks), err, 1)
	for _, o := range outlooks {
		wantEqual(t, o.Destination, d.Destination)
	}
}

// h2 holds a copy of h1's scheduled backup. The release did not compress it, and put none of K3s's settings into it.
func TestBundleOfK3sRestores(t *testing.T) {
	enter(t, format10)
	ctx, key := t.Context(), loadBackupKey(t)
	opener := backupfile.Opener{Dir: t.TempDir(), Key: func() (bundle.Key, error) { return key, nil }}
	b, err := opener.Open(ctx, findFile(t, "h2/copies/*.age"))
	must(t, err)
	defer b.Close()

	const token = "K10ab::server:secret"
	wantEqual(t, b.Bundle, &bundle.Content{
		Manifest: bundle.Manifest{Format: 1, Time: noon, Host: "h1", Flavour: "k3s", ClusterID: "c1", Keys: key.Recipients().Digest()},
		Files: map[string][]byte{
			bundle.K3sToken:       []byte(token + "\n"),
			bundle.Settings:       readFile(t, "etc/suffrage.yaml"),
			bundle.SharedSettings: readFile(t, "data/fleet/settings.json"),
			bundle.HostList:       readFile(t, "data/fleet/hosts.signed"),
			bundle.CACert:         readFile(t, "etc/ca.crt"),
		}})
	doubt, err := b.CheckRestorable(ctx)
	must(t, err)
	wantEqual(t, doubt, "")

	snapshot := filepath.Join(t.TempDir(), "snapshot.db")
	_, err = b.SaveSnapshot(ctx, snapshot)
	must(t, err)
	saved, err := os.ReadFile(snapshot)
	wantRead(t, saved, err, readFile(t, "data/snapshots/*.db"))

	found, err := backupfile.Inspect(ctx, b.Bundle, snapshot)
	wantRead(t, found.Hosts, err, []identity.RosterHost{firstHost(t)})
	wantEqual(t, found.K3s, true)

	dir := filepath.Join(t.TempDir(), "etcd")
	_, err = snapshots.Restore(ctx, snapshot, snapshots.RestoreOptions{Dir: dir, Name: "h1", Cluster: peers, Bump: 1000})
	must(t, err)
	kv := startEtcd(t, dir)
	wantAllKeys(t, kv)
	records, err := bootstrap.Fetch(ctx, kv)
	wantRead(t, records.OpensWith(token), err, true)
}
