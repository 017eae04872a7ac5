package formats

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"suffrage/internal/datastore/bundle"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/admission"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

const format3 = "5d503ab9"

func TestSharedSettings(t *testing.T) {
	enter(t, format3)
	values, err := etcd.LoadSettings(t.Context(), loadKeys(t))
	wantRead(t, values, err, map[string]string{"controller.soak": "2m", "controller.limits.wal_fsync": "40ms"})

	data, err := filepath.Abs("data")
	must(t, err)
	s, err := settings.Parse("suffrage.yaml", fmt.Appendf(nil, "host: h1\ndata: %q\n", data))
	wantRead(t, s.Controller.Soak.Std(), err, 2*time.Minute)
	wantEqual(t, s.Controller.Limits.WALFsync.Std(), 40*time.Millisecond)
}

func TestSpellsAndFlagsOfTheMode(t *testing.T) {
	enter(t, format3)
	ctx, kv := t.Context(), loadKeys(t)
	spells, err := etcd.LoadSpells(ctx, kv)
	wantRead(t, spells, err, []control.Spell{{Host: "h2", Kind: "maintenance", From: noon, To: later}})
	policy, err := etcd.LoadPolicy(ctx, kv)
	wantRead(t, policy, err, etcd.Policy{
		Placement: &etcd.Said[membership.Placement]{Value: "best", By: "anna", At: noon},
		Drain:     &etcd.Said[bool]{Value: true, By: "anna", At: noon},
		Defrag:    &etcd.Said[bool]{Value: true, By: "ben", At: later},
	})
}

func TestBundle(t *testing.T) {
	enter(t, format3)
	key := loadBackupKey(t)
	recipients, err := bundle.LoadRecipients(inherited.Recipients())
	wantRead(t, recipients, err, key.Recipients())
	var snapshot bytes.Buffer
	content, err := bundle.Read(bytes.NewReader(readFile(t, "bundle.age")), key, &snapshot, func(int64) error { return nil })
	wantRead(t, content, err, bundle.Content{
		Manifest: bundle.Manifest{Format: 1, Time: noon, Host: "h1", Flavour: "k3s", ClusterID: "c1", Keys: recipients.Digest()},
		Files:    map[string][]byte{bundle.K3sToken: []byte("a token")},
	})
	wantEqual(t, snapshot.String(), "a snapshot")
	note, err := etcd.LoadBundle(t.Context(), loadKeys(t))
	wantRead(t, note, err, etcd.Bundle{At: noon, Host: "h1", Keys: "k1", Sent: later, Decrypted: true})
}

func loadBackupKey(t *testing.T) bundle.Key {
	t.Helper()
	key, err := bundle.ReadKey(bytes.NewReader(readFile(t, "backup.key")))
	must(t, err)
	return key
}

func TestCopyOfTheCA(t *testing.T) {
	enter(t, format3)
	list, err := admission.ListIn("etc").LoadList()
	must(t, err)
	copied, err := admission.OpenCopy(list, "h1", loadKey(t, "etc/host.key"))
	wantRead(t, copied, err, admission.Secrets{Key: string(readFile(t, "etc/ca.key"))})
	wantEqual(t, list.Copies.Want, 2)
	wantEqual(t, list.Copies.Chosen, true)
	wantEqual(t, len(list.Roots), 1)
}
