package standby

import (
	"context"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func caOf(names ...string) (ca []byte) {
	for _, name := range names {
		ca = append(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(name)})...)
	}
	return ca
}

// serve makes the fleet's cluster one with the CA "old" and the port 7443. h1 answers there with ca, unless that is nil.
func (r *rig) serve(ca []byte) {
	r.Put(Kept(r.Data)+"/kubeconfig", `
clusters: [{name: f, cluster: {server: "https://100.64.0.9:7443", certificate-authority-data: `+
		base64.StdEncoding.EncodeToString(caOf("old"))+`}}]
contexts: [{name: f, context: {cluster: f}}]
current-context: f
`)
	r.Names = map[netip.Addr]string{r.Others[0]: "h1"}
	r.FetchCA = func(_ context.Context, server string) ([]byte, error) {
		if ca == nil || server != "https://100.64.0.1:7443" {
			return nil, errors.New("connection refused")
		}
		return ca, nil
	}
}

func TestFindClusterServer(t *testing.T) {
	for _, tt := range []struct {
		why  string
		ca   []byte
		want string
	}{
		{"it is off", nil, ""},
		{"the fleet's cluster", caOf("old"), "h1"},
		{"after a rotation", caOf("next", "old"), "h1"},
		{"a new cluster", caOf("new"), ""},
		{"no K3s", []byte("<html>"), ""},
	} {
		r := k3sRig(t)
		r.serve(tt.ca)
		if got := r.FindClusterServer(t.Context()); got.Host != tt.want {
			t.Errorf("%s: %+v", tt.why, got)
		}
	}
}

// The owner has uninstalled K3s, and has typed the first install line again.
func TestRefusedStartSaysWhatToType(t *testing.T) {
	const leave, prepare = "sudo suffrage leave", "To join it again, run: sudo suffrage standby prepare"
	for _, tt := range []struct {
		installed, present string
		ca                 []byte
		want               []string
	}{
		{"server", "server", nil, []string{"would start a second cluster", NoClusterServer, leave}},
		{"server", "server", caOf("new"), []string{"would start a second cluster", NoClusterServer, leave}},
		{"server", "server", caOf("old"), []string{"h1 serves this fleet's cluster", "server: https://100.64.0.1:7443", leave}},
		{"server", "agent", nil, []string{"k3s.service does not start on h4", "a standby", NoClusterServer, leave}},
		{"server", "agent", caOf("old"), []string{"k3s.service does not start on h4", prepare, leave}},
		{"agent", "server", nil, []string{"k3s-agent.service does not start on h4", "a voter", NoClusterServer, leave}},
		{"agent", "server", caOf("old"), []string{"k3s-agent.service does not start on h4", prepare, leave}},
		{"agent", "agent", nil, nil},
	} {
		r := swappedRig(t, tt.installed, tt.present)
		r.serve(tt.ca)
		if said := r.ExplainRefusedStart(t.Context()); said != "" {
			t.Errorf("%s as %s is only stopped: %s", tt.installed, tt.present, said)
		}

		r.UninstallK3s()
		r.InstallK3s(tt.installed)
		said := r.ExplainRefusedStart(t.Context())
		for _, want := range tt.want {
			if !strings.Contains(said, want) {
				t.Errorf("%s as %s lacks %q:\n%s", tt.installed, tt.present, want, said)
			}
		}
		if tt.want == nil && said != "" {
			t.Errorf("a standby's agent may start: %s", said)
		}
	}
}

// A playbook or K3s's installer starts the first role. Or the owner tries to change the role by hand.
func TestFencedUnitIsExplained(t *testing.T) {
	const start, restart = "sudo systemctl start k3s-agent.service", "sudo systemctl restart k3s-agent.service"
	const prepare, leave = "sudo suffrage standby prepare", "sudo suffrage leave"
	for _, tt := range []struct {
		why  string
		runs bool
		edit func(*rig)
		want []string
	}{
		{"an upgrade", true, func(*rig) {}, []string{restart, leave}},
		{"stopped", false, func(*rig) {}, []string{start, leave}},
		{"disabled", false, func(r *rig) { r.Must(r.Units.Enable(t.Context(), k3sAgentUnit, false)) }, []string{prepare, start, leave}},
		{"no marker", false, func(r *rig) { r.Must(os.Remove(r.underRoot(r.MarkerFile()))) }, []string{prepare, start, leave}},
	} {
		r := swappedRig(t, "server", "agent")
		r.Units.Running[k3sAgentUnit] = tt.runs
		tt.edit(r)

		said, err := r.ExplainFencedUnit(t.Context())
		if err != nil || r.FencedUnit() != serverUnit {
			t.Fatalf("%s: %v, and %s is fenced", tt.why, err, r.FencedUnit())
		}
		if diff := cmp.Diff(tt.want, regexp.MustCompile(`sudo .*`).FindAllString(said, -1)); diff != "" {
			t.Errorf("%s: %s\n%s", tt.why, diff, said)
		}
	}
}

// A restart of a voter costs the quorum while another one is down.
func TestVoterIsRestartedOnlyBesideTheOthers(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	r.Units.Running[serverUnit] = true

	said, err := r.ExplainFencedUnit(t.Context())
	if want := "all other voters answer, run: sudo systemctl restart k3s.service"; err != nil || !strings.Contains(said, want) {
		t.Errorf("%s, %v; want %q", said, err, want)
	}
}

func TestAddedServerIsExplained(t *testing.T) {
	r := swappedRig(t, "server", "server")
	r.Put(r.K3s.ConfigDir+"/99-suffrage.yaml", "server: https://100.64.0.1:6443\n")
	if said := r.ExplainAddedServer(t.Context()); said != "" {
		t.Errorf("with a datastore: %s", said)
	}
	r.Must(os.RemoveAll(r.underRoot(r.Datastore)))
	if said := r.ExplainAddedServer(t.Context()); !strings.Contains(said, "https://100.64.0.1:6443") || !strings.Contains(said, "leave") {
		t.Errorf("without one: %q", said)
	}
}

func TestHostOfAnotherClusterIsToldToLeave(t *testing.T) {
	for role, file := range map[string]string{"server": "/server/tls/server-ca.crt", "agent": "/agent/server-ca.crt"} {
		r := swappedRig(t, role, role)
		r.serve(caOf("old"))
		r.Put(r.K3s.DataDir+file, string(caOf("rotated", "old")))
		r.Must(r.CheckOwnCluster())

		r.Put(r.K3s.DataDir+file, string(caOf("new")))
		if err := r.CheckOwnCluster(); err == nil || !hasAll(err.Error(), "another cluster", "sudo suffrage leave") {
			t.Errorf("%s: %v", role, err)
		}
	}
}
