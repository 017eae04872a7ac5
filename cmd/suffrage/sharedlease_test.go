package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/deploy"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/service/admission"
	"suffrage/lease"
	"suffrage/lease/kubernetes"
	"suffrage/mesh-tests/kubetest"
	"suffrage/mesh-tests/pages"
)

// A server with the permissions of init follows the page. It still renews its token, and takes turns with a playbook.
func TestKubernetesSharedLease(t *testing.T) {
	server := kubetest.New(t)
	admin := server.Kubeconfig(t, kubetest.Admin)
	sh, ctx := newShell(t, admin), t.Context()
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	rules, err := deploy.K3s()
	must(err, apiserver.Apply(ctx, server.Config(kubetest.Admin), rules))
	const leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
	server.Create(t, leases, `{"metadata":{"name":"fleet-regrade"},"spec":{"holderIdentity":"playbook","leaseDurationSeconds":900}}`)

	dir := t.TempDir()
	var s settings.Settings
	for _, c := range pages.Of(t, "TestKubernetesSharedLease", "docs/4-operate/shared-lease.md") {
		setting, isSetting := strings.CutPrefix(c.Text, "sudo suffrage config set --local ")
		if !isSetting {
			sh.must(c.Text)
			continue
		}
		key, value, _ := strings.Cut(setting, " ")
		file := fmt.Appendf(nil, "host: h1\nflavour: k3s\ndata: %s\nk3s:\n  data_dir: %[1]s/k3s\n", dir)
		_, s, err = settings.Change{Set: map[string]string{key: value}}.ApplyLocal(filepath.Join(dir, "suffrage.yaml"), file)
		must(err)
		if offered := settings.Grants(s.Facts(s).Granted)["kubernetes"].LocalCommand().String(); offered != c.Text {
			t.Errorf("a host that joins is offered %q", offered)
		}
	}

	s.Kubernetes.Kubeconfig = authority.HostKubeconfig(s)
	key, err := identity.GenerateKey()
	must(err)
	id := admission.TokenID(key.Fingerprint())
	server.Create(t, "/api/v1/namespaces/suffrage/secrets", `{"metadata":{"name":"host-`+id+`"}}`) // as the CA does at a join
	old, err := apiserver.IssueAsAdmin(ctx, server.Config(kubetest.Admin), "suffrage", id, time.Hour)
	must(err, authority.SaveKubeconfig(s, old))
	must(os.MkdirAll(filepath.Dir(localk3s.AdminKubeconfig(s)), 0o700), os.Symlink(admin, localk3s.AdminKubeconfig(s)))
	if (&authority.TokenKeeper{Settings: s, Key: key}).NeedsCA(ctx, time.Now().Add(time.Hour)) ||
		contentOf(t, s.Kubernetes.Kubeconfig) == string(old) {
		t.Error("the server cannot renew its own token")
	}

	own, err := s.Kubernetes.Server()
	must(err)
	store, err := kubernetes.New(own, s.Kubernetes.Namespace)
	must(err)
	defer store.Close()
	polltest.Until(t, kubetest.Patience, "Suffrage sees that the playbook holds its Lease", func() bool {
		uses, _ := store.Uses(ctx)
		return len(uses) == 1 && uses[0].Holder == "playbook" && !uses[0].Elsewhere
	})
	holder := func() string {
		return sh.must("kubectl -n kube-system get lease fleet-regrade -o jsonpath={.spec.holderIdentity}")
	}
	// hold returns the holder that the playbook sees while Suffrage has the Lease, or "" if Suffrage does not get it.
	hold := func(patience time.Duration) (seen string) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		timing := s.Controller.Lease
		timing.ElectionTimeout = s.Member.ElectionTimeout
		t.Log(lease.Run(ctx, timing, store, lease.NewHolder("h1"), "test", func(context.Context, *lease.Held) error {
			seen = holder()
			return errors.New("done")
		}))
		return seen
	}
	if seen := hold(2 * time.Second); seen != "" || holder() != "playbook" {
		t.Errorf("%q took the Lease from the playbook", seen)
	}
	server.Patch(t, leases+"/fleet-regrade", `{"spec":{"holderIdentity":""}}`)
	if seen := hold(kubetest.Patience + s.Controller.Lease.Duration.Std()); !strings.HasPrefix(seen, "h1_") {
		t.Errorf("the playbook sees the holder %q while Suffrage works", seen)
	}
	if seen := holder(); seen != "" {
		t.Errorf("%q still holds the Lease", seen)
	}
}
