package readdress

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/procedure"
	"suffrage/internal/base/procedure/proceduretest"
	"suffrage/internal/datastore/member"
	"suffrage/internal/owner/unfinished"
	"suffrage/membership/host"
)

// File describes a unit that runs the host's K3s.
func (h *testHost) File(context.Context, host.Systemd) (host.UnitFile, error) {
	return host.UnitFile{Loaded: "loaded", Program: []string{filepath.Join(h.s.Dir, "k3s"), "server"}, EnvironmentFiles: []string{}}, nil
}

func newK3sHost(t *testing.T) *testHost {
	return newHosts(t, 1, "flavour: k3s\nk3s: {data_dir: DIR/rancher, config_dir: DIR/config.yaml.d}\n")[0]
}

func TestK3sStandbyKilledAtEveryStep(t *testing.T) {
	proceduretest.KillAtEveryStep(t, func(t *testing.T) proceduretest.Host {
		h := newK3sHost(t)
		dropIn, kept := filepath.Join(h.s.K3s.ConfigDir, "99-suffrage.yaml"), "server: https://k3s.example:6443\nnode-ip: "
		writeFile(t, dropIn, kept+h.from.String()+"\n")
		writeFile(t, filepath.Join(h.s.Data, "fence.json"), "{}")
		return proceduretest.Host{Journal: unfinished.Journal(h.s), Run: h.move, State: func() any {
			text, _ := os.ReadFile(dropIn)
			if string(text) != kept+h.to.String()+"\n" || !h.isListedAt(h.to) || !slices.Contains(h.Calls, "restart --no-block k3s-agent.service") {
				t.Errorf("units %q, settings %s", h.Calls, text)
			}
			return slices.Compact(slices.Sorted(slices.Values(h.Calls)))
		}}
	})
}

func TestOwnersOldAddressIsRefused(t *testing.T) {
	for _, flag := range append([]string{"node-ip"}, addressFlags...) {
		h := newK3sHost(t)
		file := filepath.Join(h.s.Dir, "config.yaml")
		writeFile(t, file, flag+": "+h.from.String()+"\n")
		if err := h.move(t.Context()); err == nil || !strings.Contains(err.Error(), file) || !h.isListedAt(h.from) {
			t.Errorf("with the old %s: %v", flag, err)
		}
		writeFile(t, file, flag+": "+h.to.String()+"\n")
		must(t, h.move(t.Context()))
	}
}

func TestOldK3sNeedsAQuorum(t *testing.T) {
	one := map[string]string{"h1": "https://192.0.2.1:2380"}
	two := map[string]string{"h1": one["h1"], "h2": "https://192.0.2.2:2380"}
	for _, c := range []struct {
		release string
		members map[string]string
		moves   bool
	}{{"v1.33.5", two, false}, {"v1.33.5", one, true}, {"v1.34.1", two, true}} {
		h := newK3sHost(t)
		must(t, os.WriteFile(filepath.Join(h.s.Dir, "k3s"), []byte("#!/bin/sh\necho k3s version "+c.release+"+k3s1\n"), 0o755))
		must(t, os.MkdirAll(filepath.Dir(h.s.Member.DataDir), 0o700))
		must(t, member.Create(h.s.Member.DataDir, "h1", c.members, "test"))
		err := (&run{s: h.s}).checkK3sMovesWithoutQuorum(t.Context())
		if (err == nil) != c.moves || err != nil && !strings.Contains(err.Error(), "suffrage cluster reset") {
			t.Errorf("%s with %d members: %v", c.release, len(c.members), err)
		}
	}
}

func TestVoterStartsAgainIfK3sSettingsFail(t *testing.T) {
	h := newK3sHost(t)
	writeFile(t, filepath.Join(h.s.Dir, "config.yaml"), "server: [")
	r := &run{Move: h.newMove(), s: h.s, to: h.to, voter: voterStopped}
	h.stopEtcd = func() {} // so a start is only recorded
	p := r.newProcedure()
	p.Steps = slices.DeleteFunc(p.Steps, func(s procedure.Step) bool { return s.Name != "k3s" })
	if err := p.Run(t.Context()); err == nil || !slices.Equal(h.Calls, []string{"start --no-block k3s.service"}) {
		t.Errorf("it ends with %v, after the jobs %q", err, h.Calls)
	}
}

func TestNodeIPFollowsAfterAdopt(t *testing.T) {
	proceduretest.KillAtEveryStep(t, func(t *testing.T) proceduretest.Host {
		h := newHosts(t, 1, "k3s: {config_dir: DIR/config.yaml.d}\n")[0]
		dropIn := filepath.Join(h.s.K3s.ConfigDir, "99-suffrage.yaml")
		writeFile(t, dropIn, "node-ip: "+h.from.String()+"\n")
		return proceduretest.Host{Journal: unfinished.Journal(h.s), Run: h.move, State: func() any {
			if text, _ := os.ReadFile(dropIn); string(text) != "node-ip: "+h.to.String()+"\n" {
				t.Errorf("K3s's settings are %s", text)
			}
			return h.isListedAt(h.to)
		}}
	})
}
