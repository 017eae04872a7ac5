package recovery

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/service/admission"
	"suffrage/membership"
	"suffrage/membership/host"
)

// installedK3s is a systemd whose units are loaded.
type installedK3s struct{ machinetest.Services }

func (s installedK3s) File(ctx context.Context, u host.Systemd) (host.UnitFile, error) {
	f, err := s.Services.File(ctx, u)
	f.Loaded = "loaded"
	return f, err
}

// A copy of the datastore would lack the log, and the next member would start with the old one.
func TestRecoveryRefusesAMovedLog(t *testing.T) {
	f := &lostFleet{t: t}
	r := f.restorer(f.newHost("flavour: k3s\nk3s:\n  data_dir: ROOT/k3s\n"), founding.Own)
	command := "k3s server --etcd-arg wal-dir=/nvme/wal --data-dir " + r.s.K3s.DataDir
	r.finder.Systemd, r.Address = installedK3s{machinetest.Services{Commands: map[string]string{"k3s.service": command}}}, ""
	_, resetErr := r.planRestore(t.Context())
	for what, err := range map[string]error{
		"a reset":      resetErr,
		"a restore":    r.planK3s(t.Context(), backupfile.Restorable{}, ""),
		"join --aside": r.checkRejoin(t.Context(), netip.AddrPort{}, admission.Code{}),
	} {
		if !strings.Contains(fmt.Sprint(err), "wal-dir=/nvme/wal") {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestMovedDatastoreOfAReplacedClusterDoesNotStart(t *testing.T) {
	path := newLostFleet(t, "etcd").newSurvivor()
	s, key, _, err := settings.LoadHost(path)
	must(t, err)
	moved := s.Member.DataDir + "-elsewhere"
	proof := key.SignReplacement("1", time.Now())
	must(t, os.Rename(s.Member.DataDir, moved), s.HostList().KeepReplacement(proof))
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // there is no etcd to ask
	if err := fleet.CheckNotReplacedIn(ctx, path, moved); !strings.Contains(fmt.Sprint(err), string(membership.ClusterReplaced)) {
		t.Errorf("got %v", err)
	}
}
