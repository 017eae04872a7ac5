package leaving

import (
	"net/netip"
	"testing"
	"time"

	"suffrage/internal/host/standby"
	"suffrage/internal/host/standby/standbytest"
)

const serverUnit, k3sAgentUnit = standbytest.ServerUnit, standbytest.AgentUnit

const dropInDir = "/etc/systemd/system"

// rig is a host in a directory.
type rig struct {
	Host
	*standbytest.Machine
}

func newRig(t *testing.T) *rig {
	t.Helper()
	m := standbytest.New(t)
	h := standby.Host{
		Root: m.Top, Entry: m.Listed, Config: "/etc/suffrage/suffrage.yaml", Software: m.Version(), Dir: "/etc/suffrage",
		Data: standbytest.Data, Records: standbytest.Data + "/decisions", Datastore: m.Etcd.DataDir, Member: m.Etcd,
		Quota: 1 << 10, Unit: memberUnit, Systemd: m.Units,
		Others:   []netip.Addr{netip.MustParseAddr("100.64.0.1")},
		Source:   func(netip.Addr) (netip.Addr, error) { return m.Listed.Address, nil },
		Identity: func(string) (string, string) { return "", "" }, Now: time.Now, Synchronised: func() (bool, error) { return true, nil },
	}
	return &rig{Host{Host: h}, m}
}

// k3sRig is a host that has an own unit for each of K3s's roles.
func k3sRig(t *testing.T) *rig {
	t.Helper()
	r := newRig(t)
	r.K3s = &standby.K3s{AgentUnit: k3sAgentUnit, DataDir: standbytest.K3sDataDir, ConfigDir: standbytest.K3sConfig + ".d"}
	r.Unit, r.Datastore = serverUnit, standbytest.K3sDatastore
	r.InstallBothRoles()
	return r
}

// swappedRig is a host of a fleet. K3s was installed in one role, and Suffrage may have given it the other one.
func swappedRig(t *testing.T, installed, present string) *rig {
	t.Helper()
	r := k3sRig(t)
	r.Swap(installed, present, r.prepare)
	r.KeepsK3sRole = true
	return r
}

// packageRig is a host on which the package was installed.
func packageRig(t *testing.T) *rig { return installPackage(newRig(t)) }

func installPackage(r *rig) *rig {
	r.InstallPackage()
	return r
}

func (r *rig) prepare() []string {
	r.T.Helper()
	did, err := r.Prepare(r.T.Context(), false)
	r.Must(err)
	return did
}

// amiss are the checks that are not ok, by name and subject.
func (r *rig) amiss() map[string]standby.Check {
	out := map[string]standby.Check{}
	for _, c := range r.Check(r.T.Context()) {
		if c.State != standby.OK {
			out[c.Name+" "+c.Subject] = c
		}
	}
	return out
}
