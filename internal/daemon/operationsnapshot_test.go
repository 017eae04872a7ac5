package daemon

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/retention"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
	"suffrage/snapshots"
)

func TestSnapshotOfAnOperation(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	m, dir := membertest.New(t, membertest.Options{Size: 3}).Members[0], t.TempDir()
	key, err := identity.GenerateKey()
	must(err)
	entry := identity.RosterHost{Name: "h1", Address: m.Address, Port: 7407, Fingerprint: key.Fingerprint()}.Entry()
	path := filepath.Join(dir, "suffrage.yaml")
	config := fmt.Sprintf("host: h1\ndir: %s\ndata: %[1]s/data\netcd: {endpoints: [%q], timeout: 20s}\n", dir, m.Config.AdvertiseClient)
	must(os.WriteFile(dir+"/roster.yaml", []byte("hosts:\n"+entry), 0o644), os.WriteFile(path, []byte(config), 0o644))
	s, err := settings.Load(path)
	must(err, key.Save(s.KeyFile()))
	client, err := s.Etcd.Client()
	must(err)
	defer func() { must(client.Close()) }()
	saver := operationSaver{s, slog.New(slog.DiscardHandler)}

	_, err = etcd.BeginRollout(t.Context(), client, nil, rollout.Rollout{
		ID: "rollout-1", By: "anna", Reason: "a sound value", Begun: time.Now(), State: rollout.Running,
		Work: rollout.RunProgram, Program: "upgrade-k3s", For: fitness.Duration(time.Hour), Hosts: []rollout.Host{{Host: "h1"}},
	})
	must(err)
	for id, want := range map[string]retention.Kind{"rollout-1": retention.Upgrade, "swap-1": retention.Operation} {
		got, err := saver.save(t.Context(), id)
		must(err)
		record, err := os.ReadFile(got.File + ".json")
		if err != nil || !strings.Contains(string(record), fmt.Sprintf(`"kind":%q`, want)) {
			t.Errorf("the record for %s is %s, %v; want the kind %s", id, record, err, want)
		}
	}

	membertest.Damage(t, m.Config.DataDir, "a sound value", "a wrong value")
	if got, err := saver.save(t.Context(), "swap-2"); err == nil || !strings.Contains(err.Error(), snapshots.DataDiffer.Reason()) {
		t.Errorf("a damaged voter has saved %+v, %v", got, err)
	}
}
