package standby

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/standby/standbytest"
)

const serverUnit, k3sAgentUnit = standbytest.ServerUnit, standbytest.AgentUnit

// rig is a host in a directory.
type rig struct {
	Host
	*standbytest.Machine
}

func newRig(t *testing.T) *rig {
	t.Helper()
	m := standbytest.New(t)
	h := Host{
		Root: m.Top, Entry: m.Listed, Config: "/etc/suffrage/suffrage.yaml", Software: m.Version(), Dir: "/etc/suffrage",
		Data: standbytest.Data, Records: standbytest.Data + "/decisions", Datastore: m.Etcd.DataDir, Member: m.Etcd,
		Quota: 1 << 10, Unit: memberUnit, Systemd: m.Units,
		Others:   []netip.Addr{netip.MustParseAddr("100.64.0.1")},
		Source:   func(netip.Addr) (netip.Addr, error) { return m.Listed.Address, nil },
		Identity: func(string) (string, string) { return "", "" }, Now: time.Now, Synchronised: func() (bool, error) { return true, nil },
	}
	return &rig{h, m}
}

// k3sRig is a host that has an own unit for each of K3s's roles.
func k3sRig(t *testing.T) *rig {
	t.Helper()
	r := newRig(t)
	r.K3s = &K3s{AgentUnit: k3sAgentUnit, DataDir: standbytest.K3sDataDir, ConfigDir: standbytest.K3sConfig + ".d"}
	r.Unit, r.Datastore = serverUnit, standbytest.K3sDatastore
	r.InstallBothRoles()
	return r
}

// swappedRig is a host of a fleet. K3s was installed in one role, and Suffrage may have given it the other one.
func swappedRig(t *testing.T, installed, present string) *rig {
	t.Helper()
	r := k3sRig(t)
	r.Swap(installed, present, r.prepare)
	return r
}

func (r *rig) prepare() []string {
	r.T.Helper()
	did, err := r.Prepare(r.T.Context(), false)
	r.Must(err)
	return did
}

// amiss are the checks that are not ok, by name and subject.
func (r *rig) amiss() map[string]Check {
	out := map[string]Check{}
	for _, c := range r.Check(r.T.Context()) {
		if c.State != OK {
			out[c.Name+" "+c.Subject] = c
		}
	}
	return out
}

// clocks is what an agent tells that found its peers' clocks away by these.
func clocks(off ...float64) func(context.Context) (fitness.Report, error) {
	return func(context.Context) (fitness.Report, error) {
		var r fitness.Report
		for i, v := range off {
			r.Series = append(r.Series, fitness.Series{Signal: fitness.Clock, Peer: fmt.Sprintf("h%d", i+1),
				Samples: []fitness.Sample{{Value: v, State: fitness.Measured}}})
		}
		return r, nil
	}
}

// twin returns the twin that Prepare would write. It is empty if Prepare would refuse.
func (r *rig) twin() RenderedTwin {
	twin, _ := r.RenderTwin(r.T.Context())
	return twin
}

// putOlderTwin writes a twin as an older release does: its checksum is only in the manifest.
func (r *rig) putOlderTwin(unit, body string) {
	text := twinHeader + "k3s-agent.service.\n" + body
	r.Put(twinPath(unit), text)
	m, err := r.Files().Read()
	r.Must(err)
	m.RecordChange(manifest.Change{Kind: manifest.WroteFile, Path: twinPath(unit), Wrote: manifest.Checksum([]byte(text))})
	r.Must(r.Files().Save(m))
}
