package formats

import (
	"fmt"
	"net/netip"
	"os"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/secret"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/inherit"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/snapshots"
)

const format4to6 = "375f8003"

var inherited = inherit.Files{Dir: "etc", Kept: "data/fleet"}

func TestRevocation(t *testing.T) {
	enter(t, format4to6)
	list, err := admission.ListIn("etc").LoadList()
	must(t, err)
	stays, err := identity.LoadCertificate("h1.crt")
	must(t, err)
	removed, err := identity.LoadCertificate("h2.crt")
	must(t, err)
	key, err := identity.FingerprintOf(removed.PublicKey)
	must(t, err)
	by := identity.Retiring{CA: loadKey(t, "etc/ca.key").Fingerprint(), Host: "h2"}
	wantEqual(t, list.Revoked, []identity.Revoked{{Retiring: by, Key: key, Address: netip.MustParseAddr("192.0.2.2")}})
	wantEqual(t, list.Revokes(removed), true)
	wantEqual(t, list.Revokes(stays), false)
	wantEqual(t, list.IsRevocable("h1"), true)
	wantEqual(t, fmt.Sprint(list.RevokedSerials()), fmt.Sprintf("[%s]", removed.SerialNumber)) // etcd revokes by these
}

func TestInheritedValues(t *testing.T) {
	enter(t, format4to6)
	recipients, err := bundle.LoadRecipients(inherited.Recipients())
	wantRead(t, recipients, err, loadBackupKey(t).Recipients())
	urls, err := inherited.URLs()
	wantRead(t, reveal(urls), err, []string{"ntfy://ntfy.example/one", "ntfy://ntfy.example/two"})
	bucket, err := inherited.Bucket(snapshots.Config{})
	wantRead(t, bucket, err, inherit.Bucket{URL: "https://s3.example/backups", Region: "north", Lookup: "path",
		Timeout: fitness.Duration(time.Minute), Keep: 9, SkipVerify: true,
		AccessKey: "access", SecretKey: "secret", SessionToken: "session", Proxy: "http://proxy.example"})
}

func reveal(values []secret.Value) (plain []string) {
	for _, v := range values {
		plain = append(plain, v.Reveal())
	}
	return plain
}

func TestJournals(t *testing.T) {
	enter(t, format4to6)
	wantEqual(t, loadRestore(t), &unfinished.Restore{From: "/backup/one.db", Host: "h1", Address: "192.0.2.1",
		Voters: 5, Bump: 1000, K3sUnit: "k3s.service", Members: []string{"h1", "h2"}, Gone: []string{"h2"}, Maintained: []string{"h3"},
		Places:     []founding.Place{{Host: "h2", Peer: "https://192.0.2.2:2380", Client: "https://192.0.2.2:2379"}},
		Bundle:     &bundle.Content{Manifest: bundle.Manifest{Host: "h2"}, Files: map[string][]byte{"file": []byte("text")}},
		Recipients: bundle.Recipients{"a key"}, Shared: []byte("{}"),
		Former: &identity.FormerFleet{Replacement: identity.Replacement{Cluster: "c1"}},
		Done:   []string{"old-file", "stop", "aside", "settings", "datastore", "start", "identity", "accept"}})

	entries, err := unfinished.Journal(settings.Settings{Data: "data"}).Interrupted()
	resume := map[string]string{}
	for _, entry := range entries {
		resume[entry.Name] = fmt.Sprint(entry.Resume)
	}
	wantRead(t, resume, err, map[string]string{"leave": "sudo suffrage leave", "restore": "sudo suffrage init --from /backup/one.db"})
}

func loadRestore(t *testing.T) *unfinished.Restore {
	t.Helper()
	s := settings.Settings{Data: "data"}
	must(t, os.Mkdir(unfinished.RestoreDir(s), 0o700)) // without the backup's folder the journal does not count
	restore, err := unfinished.LoadRestore(s)
	if err != nil || restore == nil {
		t.Fatalf("the release's restore is not found: %v", err)
	}
	return restore
}

func TestKeysOfARestoredFleet(t *testing.T) {
	enter(t, format4to6)
	ctx, kv := t.Context(), loadKeys(t)
	policy, err := etcd.LoadPolicy(ctx, kv)
	wantRead(t, policy.Regrow, err, &etcd.Said[int]{Value: 5, By: "restore", At: noon})
	wantEqual(t, policy.Regrows(), true)
	old, err := etcd.LoadOldFleet(ctx, kv)
	wantRead(t, old, err, etcd.OldFleet{Until: later, Hosts: []etcd.OldHost{{Name: "h2", Peer: "https://192.0.2.2:2380"}}})
	repair, err := etcd.LoadRepair(ctx, kv)
	wantRead(t, repair, err, &membership.UnattendedRepair{At: noon, Host: "h1", Before: 900, Size: 100, Snapshot: "one.db"})
	changes, err := etcd.HistoryEntries(ctx, kv, 10)
	wantRead(t, changes, err, []etcd.HistoryEntry{
		{LogEntry: etcd.LogEntry{At: noon, By: "the agent of h1", What: "db repair", Reason: "the database was full"}},
		{LogEntry: etcd.LogEntry{At: noon, By: "restore", What: "target 1"}, Caller: etcd.Caller{User: "anna", Proof: "sudo"}},
	})
}
