package admission

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/identity"
)

// fakeKubernetes is a Kubernetes by its name, with an API server that is there or not.
type fakeKubernetes struct {
	err error
	// rotated is its name after the next Refresh.
	name, rotated string
	revoked       []string
}

func (c *fakeKubernetes) Cluster() (string, error) { return c.name, nil }
func (c *fakeKubernetes) Refresh(context.Context, time.Duration) error {
	c.name = cmp.Or(c.rotated, c.name)
	return nil
}
func (c *fakeKubernetes) Revoke(_ context.Context, id string) error {
	c.revoked = append(c.revoked, id)
	return nil
}
func (c *fakeKubernetes) RevokeAll(ctx context.Context, _ time.Duration) error {
	return c.Revoke(ctx, "all")
}
func (c *fakeKubernetes) Issue(_ context.Context, _, _ string, _ bool, validity time.Duration) ([]byte, error) {
	return []byte("good for " + validity.String()), c.err
}

// TestKubernetes: where K3s runs the fleet's etcd, only its own hosts join, and they get access to its API server
// with their certificate.
func TestKubernetes(t *testing.T) {
	r := newRig(t)
	kube := &fakeKubernetes{name: "ours"}
	r.kubernetes = kube
	r.run(t)
	code := func() Code {
		var i Invited
		if err := r.command(t, "invite", OwnerRequest{}, &i); err != nil {
			t.Fatal(err)
		}
		c, err := ParseCode(i.Code)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}()
	h2 := r.newcomer(2)
	for in, want := range map[string]string{"": "install K3s here", "theirs": "another cluster"} {
		h2.K3s = in
		if _, err := h2.Join(t.Context(), code); refusalReason(err) != OtherK3s || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", in, err, want)
		}
	}
	h2.K3s = "ours"
	kube.err = errors.New("no API server")
	if _, err := h2.Join(t.Context(), code); refusalReason(err) != Failed || r.List().Number != 1 {
		t.Errorf("without an API server: %v, list %d", err, r.List().Number)
	} else if !strings.Contains(err.Error(), "check that K3s runs") || !strings.Contains(err.Error(), "suffrage init") {
		t.Errorf("the error lacks a remedy: %v", err)
	}
	kube.err = nil
	want := "good for " + identity.DefaultValidity.String()
	if a, err := h2.Join(t.Context(), code); err != nil || a.Kubeconfig != want {
		t.Errorf("%+v: %v", a, err)
	}

	h3 := r.newRenewal(t, 3)
	cert, err := identity.LoadCertificate(filepath.Join(h3.Dir, "host.crt"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := h3.Renew(t.Context(), identity.RenewAt(cert)); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(h3.Kept, KubeconfigFile)
	if text, err := os.ReadFile(file); err != nil || string(text) != want {
		t.Errorf("renewed: %q, %v", text, err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
}

// TestTokensFollow: a host joins after K3s rotated its CA, and removal and replacement revoke tokens.
func TestTokensFollow(t *testing.T) {
	r := newRig(t)
	kube := &fakeKubernetes{name: "old", rotated: "new"}
	r.kubernetes = kube
	h2 := r.newcomer(2)
	if _, err := r.issueJoinKubeconfig(t.Context(), Request{K3s: "new"}, h2.Host); err != nil {
		t.Errorf("after rotate-ca: %v", err)
	}
	r.must(r.editAndSign(t.Context(), func(l *identity.List) (bool, error) { return addHost(l, h2.Host) }))
	r.must(r.removeFromFleet(t.Context(), "h2", true))
	_, err := r.handleReplace(t.Context(), OwnerRequest{})
	r.must(err)
	if want := []string{TokenID(h2.Host.Fingerprint), "all"}; !slices.Equal(kube.revoked, want) || len(r.List().Retiring) > 0 {
		t.Errorf("revoked %v, want %v; retiring %v", kube.revoked, want, r.List().Retiring)
	}
}
