package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/machine"
	"suffrage/internal/rules/distro"
	"suffrage/internal/service/admission"
	"suffrage/mesh-tests/apart"
)

// wipeSuffrage leaves of the host what a fresh system has after K3s has joined.
func (h *sandboxHost) wipeSuffrage() {
	for _, unit := range []string{machine.AgentUnit, machine.ControllerUnit} {
		h.stops[unit]()
		delete(h.stops, unit)
	}
	for _, pattern := range []string{"/etc/suffrage", "/var/lib/suffrage*", "/etc/systemd/system/*.d", "/usr/local/lib/systemd"} {
		found, err := filepath.Glob(pattern)
		must(h.t, err)
		for _, path := range found {
			must(h.t, os.RemoveAll(path))
		}
	}
}

// useEtcdKey makes a certificate and its key those with which K3s's etcd seems to serve.
func (h *sandboxHost) useEtcdKey(cert, key string) {
	file := distro.K3s.Paths.DataDir + "/server/tls/etcd/server-client"
	must(h.t, os.RemoveAll(file+".crt"), os.RemoveAll(file+".key"), os.Symlink(cert, file+".crt"), os.Symlink(key, file+".key"))
}

// putLease stores the Lease of a fleet without an open operation.
func (a *apiServer) putLease() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.objects["/apis/coordination.k8s.io/v1/namespaces/suffrage/leases"] =
		[]byte(`{"apiVersion": "coordination.k8s.io/v1", "kind": "LeaseList", "metadata": {"resourceVersion": "1"}}`)
}

func TestReinstalledServerJoinsWithANewKey(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	if apart.RanInSandbox(t) {
		return
	}
	h := newSandboxHost(t)
	h.startK3s()
	h.startFirstHost()
	must(t, h.join(t.Context()))
	first := h.first.Settings
	const firstConfig = "/run/h0/suffrage.yaml"
	h.write(firstConfig, "host: h0\nflavour: k3s\ndir: "+first.Dir+"\ndata: "+first.Data+"\n")
	_, oldKey, _, err := settings.LoadHost(settings.DefaultPath)
	must(t, err)

	h.wipeSuffrage()
	wantError := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v\nwant %q", err, want)
		}
	}
	h.api.putLease()
	_, err = authority.TakeOffList(t.Context(), firstConfig, nil, "h1")
	wantError(err, "type the line that this prints: sudo suffrage host invite")
	var invited admission.Invited
	must(t, authority.Call(t.Context(), firstConfig, nil, "invite", admission.OwnerRequest{}, &invited))
	h.code = invited.Code
	wantError(h.join(t.Context()), "cannot prove that it is that server")

	// A machine with any other key than the running etcd's is refused.
	h.useEtcdKey(first.Dir+"/host.crt", first.KeyFile())
	refusal := h.join(t.Context())
	key, err := identity.LoadKey(settings.Default().KeyFile())
	must(t, err)
	wantError(refusal, "on another voter: sudo suffrage host admit h1 --fingerprint "+key.Fingerprint().String())
	admit := func(key identity.Fingerprint) error {
		_, err := action.Apply(t.Context(), nil, &authority.Admit{Path: firstConfig, Host: "h1", Key: &key})
		return err
	}
	wantError(admit(key.Fingerprint()), "is not signed by the etcd at 127.0.0.1")

	_, cert, etcdKey := distro.K3s.Paths.EtcdTLS()
	h.useEtcdKey(cert, etcdKey)
	wantError(h.join(t.Context()), "is not let in yet")
	wantError(admit(oldKey.Fingerprint()), "another key than --fingerprint")
	must(t, admit(key.Fingerprint()))

	_, summary, err := Join(t.Context(), onSandboxHost(Options{Command: advice.Run("suffrage join")}), firstAddress, h.code)
	must(t, err)
	if !strings.Contains(summary, "Run on a voter: sudo suffrage authority replace") {
		t.Errorf("the summary lacks the last step:\n%s", summary)
	}
	if state := h.expect("problems: []", "fence.json"); !strings.Contains(state, "hosts in the fleet: 2") {
		t.Errorf("the fleet has another size:\n%s", state)
	}
}
