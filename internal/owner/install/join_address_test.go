package install

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/service/admission"
)

// The host has asked from a floating address, which comes first on its interface.
func TestK3sAgentJoinsAtItsNodesAddress(t *testing.T) {
	if !membertest.OwnNetwork(t) {
		return
	}
	const own = "10.64.0.2"
	floating := netip.MustParseAddr(membertest.FirstAddress)
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/v1/nodes" || r.FormValue("fieldSelector") != "metadata.name=h1" { // a host may only list
			w.WriteHeader(http.StatusForbidden)
			return
		}
		fmt.Fprintf(w, `{"items": [{"status": {"addresses": [{"type": "InternalIP", "address": %q}]}}]}`, own)
	}))
	defer api.Close()
	machinetest.UseManager(t, machinetest.Services{})

	j := &joiner{Installer: newTestInstaller(t, Options{})}
	s := &j.Settings
	s.Kubernetes.Kubeconfig, j.HasConfig = filepath.Join(s.Dir, "kubeconfig"), true
	must(t, os.MkdirAll(s.Dir, 0o700), os.MkdirAll(s.Data, 0o700),
		os.WriteFile(s.Kubernetes.Kubeconfig, []byte("{current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, cluster: {server: '"+api.URL+"'}}]}"), 0o600),
		os.WriteFile(j.Config, fmt.Appendf(nil, "{host: h1, flavour: k3s, dir: %q, data: %q, kubernetes: {kubeconfig: %q}, k3s: {data_dir: %[2]q}}", s.Dir, s.Data, s.Kubernetes.Kubeconfig), 0o600))
	var err error
	j.key, err = j.ensureKey()
	must(t, err)
	entry := j.rosterEntry(j.key, floating)
	at, _ := serveNewCA(t, entry)
	j.newcomer = admission.Newcomer{Key: j.key, Host: entry, Authority: at}
	ca, err := j.newcomer.Fleet(t.Context())
	must(t, err)
	j.answer, err = j.newcomer.Fetch(t.Context(), ca)
	must(t, err)
	must(t, j.saveAnswer(t.Context()))

	warnings := func() int {
		h, err := hostcheck.LoadStandby(j.Config)
		must(t, err)
		return len(hostcheck.CheckListedAddress(t.Context(), h))
	}
	if n := warnings(); n != 1 {
		t.Errorf("%d warnings at the floating address", n)
	}
	must(t, j.moveToK3sAddress(t.Context()))
	cert, err := identity.LoadCertificate(filepath.Join(s.Dir, "host.crt"))
	must(t, err, cert.VerifyHostname(own))
	if _, self, _ := s.ListEntry(); self.Address.String() != own || warnings() != 0 {
		t.Errorf("it is listed at %s, with %d warnings", self.Address, warnings())
	}
	if again, err := j.planNewcomer(netip.MustParseAddrPort("10.64.0.9:7404")); err != nil || again.Host.Address.String() != own {
		t.Errorf("a second join asks for %s: %v", again.Host.Address, err)
	}
}
