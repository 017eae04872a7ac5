package recovery

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/member"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/owner/unfinished"
	"suffrage/snapshots"
)

func TestRestoreNeedsRunningK3sForNewTokens(t *testing.T) {
	f := &lostFleet{t: t}
	r := f.restorer(f.newHost("flavour: k3s\nk3s:\n  data_dir: ROOT/k3s\n"), "")
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // it must not wait for an API server
	if err := r.renewKubernetesAccess(ctx); err == nil || !strings.Contains(err.Error(), "sudo systemctl start k3s") {
		t.Errorf("while K3s is down: %v", err)
	}
}

// K3s restores a snapshot as it is.
func TestK3sGetsARaisedRevision(t *testing.T) {
	f := newLostFleet(t, "k3s")
	f.h2.Close()
	for _, from := range []string{f.bundle, founding.Own} {
		r := f.restorer(f.newHost("flavour: k3s\nk3s:\n  data_dir: ROOT/k3s\n  config_dir: ROOT/config.yaml.d\n"), from)
		command := "k3s server --node-name h1 --data-dir " + r.s.K3s.DataDir
		r.finder.Systemd, r.Address = installedK3s{machinetest.Services{Commands: map[string]string{"k3s.service": command}}}, ""
		must(t, os.MkdirAll(filepath.Dir(r.s.Member.DataDir), 0o700), os.MkdirAll(unfinished.RestoreDir(r.s), 0o700))
		must(t, member.Create(r.s.Member.DataDir, "h1", f.members, "old"), os.WriteFile(localk3s.TokenFile(r.s), []byte("old"), 0o600))
		putKey(t, r.s.Member.DataDir, "key", "value")
		_, err := r.planRestore(t.Context())
		if must(t, err); from == founding.Own {
			must(t, r.stageStoppedDatastore(t.Context()))
		}
		const want = 2 + snapshots.DefaultBump
		if got, err := snapshots.Verify(t.Context(), r.snapshotFile()); err != nil || got.NoChecksum || got.Revision != want || got.CompactRevision != want || got.Keys != 1 {
			t.Errorf("from %s K3s gets %+v, %v", from, got, err)
		}
	}
}
