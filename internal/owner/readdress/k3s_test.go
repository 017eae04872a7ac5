package readdress

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/base/procedure"
	"suffrage/internal/base/procedure/proceduretest"
	"suffrage/internal/datastore/member"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/owner/unfinished"
	"suffrage/membership"
	"suffrage/membership/host"
)

// File describes a unit that runs the host's K3s.
func (h *testHost) File(context.Context, host.Systemd) (host.UnitFile, error) {
	return host.UnitFile{Loaded: "loaded", Program: []string{filepath.Join(h.s.Dir, "k3s"), "server"}, EnvironmentFiles: []string{}, Running: true}, nil
}

func newK3sHost(t *testing.T) *testHost {
	before := k3sStableTime
	k3sStableTime = 0
	t.Cleanup(func() { k3sStableTime = before })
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
			if !strings.HasSuffix(string(text), ".\n"+kept+h.to.String()+"\n") || !h.isListedAt(h.to) ||
				!slices.Contains(h.Calls, "restart --no-block k3s-agent.service") {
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

func TestK3sThatWouldLoopNeedsAnotherServer(t *testing.T) {
	alone := membership.View{}
	withOthers := membership.View{Members: []membership.Member{{ID: "2", Host: "h2", Responding: true}}}
	for _, c := range []struct {
		release, settings string
		view              membership.View
		moves             bool
	}{
		{"v1.32.5", "", alone, true},
		{"v1.32.9", "", alone, false},
		{"v1.32.9", "", withOthers, true},
		{"v1.32.9", "disable-network-policy: true\n", alone, true}, // the advised step
		{"v1.32.10", "", alone, true},
		{"v1.33.5", "", alone, false},
		{"v1.34.1", "", alone, false},
		{"v1.34.2", "", alone, true},
	} {
		h := newK3sHost(t)
		must(t, os.WriteFile(filepath.Join(h.s.Dir, "k3s"), []byte("#!/bin/sh\necho k3s version "+c.release+"+k3s1\n"), 0o755))
		writeFile(t, filepath.Join(h.s.Dir, "config.yaml"), c.settings)
		err := (&run{s: h.s, from: h.from, to: h.to, voter: voterMissing}).checkNodeCanBeCorrected(t.Context(), c.view)
		if (err == nil) != c.moves || err != nil && !strings.Contains(err.Error(), "Set disable-network-policy: true") {
			t.Errorf("%+v: %v", c, err)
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
			if text, _ := os.ReadFile(dropIn); !strings.HasSuffix(string(text), ".\nnode-ip: "+h.to.String()+"\n") {
				t.Errorf("K3s's settings are %s", text)
			}
			return h.isListedAt(h.to)
		}}
	})
}

// restartingK3s is a service manager whose K3s exits every 20 seconds, until a time.
type restartingK3s struct {
	machinetest.Recorder
	until time.Time
}

func (m *restartingK3s) File(context.Context, host.Systemd) (host.UnitFile, error) {
	return host.UnitFile{Running: true, PID: uint32(min(time.Now().Unix(), m.until.Unix()) / 20)}, nil
}

func TestMoveEndsOnceK3sStaysUp(t *testing.T) {
	for restarting, succeeds := range map[time.Duration]bool{time.Minute: true, time.Hour: false} {
		synctest.Test(t, func(t *testing.T) {
			k3s := &restartingK3s{until: time.Now().Add(restarting)}
			machinetest.UseManager(t, k3s)
			err := (&run{Move: &Move{}}).restartK3sAgent(t.Context())
			if succeeds && (err != nil || time.Since(k3s.until) < k3sStableTime) || !succeeds && !strings.Contains(fmt.Sprint(err), "has to stay up") {
				t.Errorf("K3s restarts for %s, and %s after that the step ends with %v", restarting, time.Since(k3s.until), err)
			}
		})
	}
}

// The cloud controller would copy the annotations back into the status, so they change too.
func TestNodeGetsTheNewAddress(t *testing.T) {
	h := newHosts(t, 1, "flavour: k3s\nk3s: {data_dir: DIR/rancher, config_dir: DIR/config.yaml.d}\nkubernetes: {kubeconfig: DIR/kubeconfig}\n")[0]
	const node = `{"metadata":{"resourceVersion":"7","annotations":{"alpha.kubernetes.io/provided-node-ip":"%[1]s,2001:db8::1","k3s.io/internal-ip":"%[1]s,2001:db8::1"}},` +
		`"status":{"addresses":[{"type":"InternalIP","address":"%[1]s"},{"type":"InternalIP","address":"2001:db8::1"},{"type":"ExternalIP","address":"192.0.2.9"}]}}`
	patches := make(chan string, 1)
	api := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if body, _ := io.ReadAll(r.Body); r.Method == http.MethodPatch {
			patches <- r.URL.Path + " " + string(body)
		}
		fmt.Fprintf(w, node, h.from)
	}))
	listener, err := net.Listen("tcp", net.JoinHostPort(h.from.String(), "0"))
	must(t, err)
	must(t, api.Listener.Close())
	api.Listener = listener
	api.StartTLS()
	defer api.Close()
	ca := filepath.Join(h.s.Dir, "api.crt")
	writeFile(t, ca, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})))
	kubeconfig := `{"current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}], "users": [{"name": "u", "user": {"token": "t"}}],
		"clusters": [{"name": "c", "cluster": {"server": "` + api.URL + `", "tls-server-name": "example.com", "certificate-authority": "` + ca + `"}}]}`
	writeFile(t, h.s.Kubernetes.Kubeconfig, kubeconfig)
	writeFile(t, localk3s.AdminKubeconfig(h.s), kubeconfig)

	p := (&run{Move: h.newMove(), s: h.s, from: h.to, to: h.to, stored: stored{Former: []netip.Addr{h.from}}}).newProcedure()
	p.Steps = slices.DeleteFunc(p.Steps, func(s procedure.Step) bool { return s.Name != "node" })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, p.Run(ctx))
	close(patches)
	if got, want := <-patches, "/api/v1/nodes/h1/status "+fmt.Sprintf(node, h.to); got != want {
		t.Errorf("the patch is\n%s\nwant\n%s", got, want)
	}
}
