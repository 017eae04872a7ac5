package install

import (
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/rules/distro"
	"suffrage/mesh-tests/apart"
)

// reinstallK3s runs K3s's uninstall script, and then the first server's install line. Suffrage refuses that start.
func (h *sandboxHost) reinstallK3s() {
	h.stopK3s()
	h.running = ""
	must(h.t, os.RemoveAll(distro.K3s.Paths.DataDir), os.RemoveAll("/etc/rancher/k3s"))
}

// listAbsentHost adds a host to the fleet's list. Nothing answers there.
func (h *sandboxHost) listAbsentHost(name, address string) {
	s, err := settings.Load(settings.DefaultPath)
	must(h.t, err)
	list, listErr := s.HostList().LoadList()
	ca, caErr := identity.LoadAuthority(s.AuthorityDir())
	must(h.t, listErr, caErr)

	absent := identity.RosterHost{Name: name, Address: netip.MustParseAddr(address), Port: identity.DefaultPort}
	absent.Fingerprint = identity.Fingerprint{1}
	list.Hosts, list.Number = append(slices.Clone(list.Hosts), absent), list.Number+1
	signed, err := ca.SignList(*list)
	must(h.t, err)
	must(h.t, s.HostList().Write(signed))
}

// The CA's host once had to leave last, but without etcd no other host could leave its list.
func TestCAsHostLeavesFirst(t *testing.T) {
	if apart.RanInSandbox(t) {
		return
	}
	for _, tt := range []struct {
		name             string
		isReinstalled    bool
		phrase, question string
		says             []string
	}{
		{name: "K3s runs", question: "Take h1 out of the fleet?", says: []string{"still has h2", "suffrage authority"}},
		{name: "K3s is new", isReinstalled: true, phrase: "start a new cluster on h1",
			says: []string{"still has h2", "a new, empty cluster", "No other listed host serves", "sudo systemctl start k3s.service"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newSandboxHost(t)
			h.startK3s()
			must(t, initWith(Options{})(t.Context()))
			h.listAbsentHost("h2", "127.0.0.3")
			objects := h.api.paths()
			if tt.isReinstalled {
				h.reinstallK3s()
			}

			a := &LeaveAction{Config: settings.DefaultPath}
			p, err := action.Plan(t.Context(), nil, a, nil)
			if err != nil || p.Phrase != tt.phrase || p.Question != tt.question {
				t.Fatalf("%+v, %v", p, err)
			}
			must(t, planAndApply(t.Context(), a))

			said := strings.Join(strings.Fields(p.Report+strings.Join(a.Changes().Did, " ")), " ")
			for _, want := range tt.says {
				if !strings.Contains(said, want) {
					t.Errorf("it does not say %q: %s", want, said)
				}
			}
			h.expect("wants/k3s.service", "suffrage.conf")
			if durable.Exists(settings.DefaultPath) || !slices.Equal(h.api.paths(), objects) {
				t.Errorf("its settings stay, or h2 has lost its permissions in Kubernetes: %q", h.api.paths())
			}
		})
	}
}

// Its warnings once stood among 50 lines of changes.
func TestLeaveEndsWithItsWarnings(t *testing.T) {
	if apart.RanInSandbox(t) {
		return
	}
	h := newSandboxHost(t)
	h.startK3s()
	must(t, initWith(Options{})(t.Context()))
	const edited = "/etc/systemd/system/suffrage-agent.service.d/suffrage.conf"
	h.write(edited, "[Service]\nNice=5\n")

	a := &LeaveAction{Config: settings.DefaultPath}
	must(t, planAndApply(t.Context(), a))
	summary := a.Summary()
	result, warnings, _ := strings.Cut(summary, "\n\n")
	if !strings.HasPrefix(result, "h1 has left") || !strings.Contains(result, "/var/lib/suffrage.removed-") ||
		!strings.HasPrefix(warnings, "warning: "+edited) {
		t.Errorf("it says:\n%s", summary)
	}
	lines := strings.Split(summary, "\n")
	if len(lines) > 6 || slices.ContainsFunc(lines, func(line string) bool { return len(line) > 80 }) {
		t.Errorf("this is too long:\n%s", summary)
	}
	if did := strings.Join(a.Changes().Did, "\n"); strings.Count(did, edited) != 1 || !strings.Contains(did, "stop suffrage-agent") {
		t.Errorf("a script gets:\n%s", did)
	}
}

// A server that was reinstalled for a new cluster starts, because it has a server to join.
func TestHostOfANewClusterLeavesTheOldFleet(t *testing.T) {
	if apart.RanInSandbox(t) {
		return
	}
	h := newSandboxHost(t)
	h.startK3s()
	must(t, initWith(Options{})(t.Context()))
	h.write(distro.K3s.Paths.DataDir+"/server/tls/server-ca.crt", "the CA of a new cluster")
	objects := h.api.paths()

	if err := initWith(Options{})(t.Context()); err == nil || !strings.Contains(err.Error(), "sudo suffrage leave") {
		t.Errorf("init says %v", err)
	}
	a := &LeaveAction{Config: settings.DefaultPath}
	must(t, planAndApply(t.Context(), a))
	if said := strings.Join(a.Changes().Did, "\n"); strings.Contains(said, "Kubernetes") || !slices.Equal(h.api.paths(), objects) {
		t.Errorf("it takes the new cluster's objects for its own:\n%s", said)
	}
}
