package authority

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/deploy"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/admission"
)

// TokenKeeper keeps the Kubernetes token of a K3s host valid, and fit for the host's role.
type TokenKeeper struct {
	Settings settings.Settings
	Key      *identity.Key
	checked  time.Time // when the token last passed the checks that are made seldom
}

// tokenCheckEvery is how often a host asks the API server whether its token works.
const tokenCheckEvery = 5 * time.Minute

// NeedsCA reports whether the host must ask the CA for a new token. A server makes its own with K3s's
// administrator, so a swap works while the CA is offline.
func (k *TokenKeeper) NeedsCA(ctx context.Context, now time.Time) bool {
	s := k.Settings
	cfg, err := s.Kubernetes.Server()
	if err != nil || s.Kubernetes.Kubeconfig != HostKubeconfig(s) {
		return false // it is the owner's
	}
	claims, server := apiserver.ClaimsOf(cfg.BearerToken), localk3s.IsServer(s)
	due := claims.Due(now) || server && claims.Account == apiserver.StandbyAccount
	if !due && now.Sub(k.checked).Abs() >= tokenCheckEvery {
		k.checked = now
		due = !server && claims.Account == apiserver.ServerAccount && claims.Bound && hasListedRoot(s) || hasOtherCA(s, cfg) || apiserver.Rejected(ctx, cfg)
	}
	return due && (!server || k.issueOwnToken(ctx) != nil)
}

// hasListedRoot reports whether the CA knows this host's root key. Only then it gives a standby's token.
func hasListedRoot(s settings.Settings) bool {
	l, err := s.HostList().LoadList()
	return err == nil && !l.Roots[s.Host].Key.IsZero()
}

// hasOtherCA reports whether K3s on this host has another CA than the kubeconfig, as after k3s certificate rotate-ca.
func hasOtherCA(s settings.Settings, cfg *rest.Config) bool {
	ca, err := os.ReadFile(filepath.Join(s.K3s.DataDir, "agent", "server-ca.crt"))
	return err == nil && !bytes.Equal(ca, cfg.CAData)
}

func (k *TokenKeeper) issueOwnToken(ctx context.Context) error {
	admin, err := anyServerAsAdmin(k.Settings)
	if err != nil {
		return err
	}
	accounts := apiserver.DefaultConfig().Namespace // kubernetes.namespace moves only the Lease
	text, err := apiserver.IssueAsAdmin(ctx, admin, accounts, admission.TokenID(k.Key.Fingerprint()), identity.DefaultValidity)
	if err != nil {
		return err
	}
	return durable.WriteFile(HostKubeconfig(k.Settings), text, 0o600)
}

// HostKubeconfig returns the path of the kubeconfig with this host's own token.
func HostKubeconfig(s settings.Settings) string {
	return filepath.Join(standby.Kept(s.Data), admission.KubeconfigFile)
}

// anyServerAsAdmin returns the credentials of K3s's administrator for any API server of the fleet, because this
// server may run none.
func anyServerAsAdmin(s settings.Settings) (*rest.Config, error) {
	return s.Kubernetes.AsAdmin(localk3s.AdminKubeconfig(s))
}

// RenewPermissions brings Suffrage's permissions in Kubernetes up to this version. It does nothing on a host
// that is no K3s server. With dir it also gives the CA in that folder a new token.
func RenewPermissions(ctx context.Context, s settings.Settings, dir string) error {
	if !localk3s.IsServer(s) {
		return nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, localk3s.AccessTimeout, 8*rtt.Quorum)
	defer cancel()
	admin, adminErr := anyServerAsAdmin(s)
	rules, err := deploy.K3s()
	if err = errors.Join(adminErr, err); err == nil {
		err = apiserver.Apply(ctx, admin, rules)
	}
	if err != nil {
		return fmt.Errorf("renew Suffrage's permissions in Kubernetes: %w; then run the same command again", err)
	}
	if dir == "" {
		return nil
	}
	return issueCAToken(ctx, admin, dir, admin.Host)
}

// issueCAToken gives the CA in dir a token, and waits until the API server knows its permissions.
func issueCAToken(ctx context.Context, admin *rest.Config, dir, server string) error {
	ctx, cancel := rtt.WithTimeout(ctx, localk3s.AccessTimeout, 8*rtt.Quorum)
	defer cancel()
	issuer := KubeconfigIssuer(dir)
	if err := issuer.Begin(ctx, admin, server, identity.DefaultValidity); err != nil {
		return err
	}
	if err := machine.CopyOwner(issuer.File, dir); err != nil { // a running authority is another user than root
		return err
	}
	return poll.Until(ctx, 200*time.Millisecond, func() error {
		_, _, loadErr := issuer.Load(ctx)
		_, err := issuer.Voters(ctx)
		return errors.Join(loadErr, err)
	})
}

// GrantKubernetesAccess uses K3s's administrator to give Suffrage its permissions in Kubernetes. It makes the tokens
// of the CA and of this host. From then on the CA renews them.
func GrantKubernetesAccess(ctx context.Context, s settings.Settings, k3s *localk3s.Installation) error {
	admin, err := localk3s.AdminConfig(s.K3s)
	if err != nil {
		return advice.Errorf("no API server on this host: %w: run '%s' on a K3s server that has one", err, advice.Sudo("suffrage init").There())
	}
	rules, err := deploy.K3s()
	if err != nil {
		return err
	}
	if err := apiserver.Apply(ctx, admin, rules); err != nil {
		return fmt.Errorf("give Suffrage its permissions in Kubernetes: %w; then run the same command again", err)
	}
	if err := issueCAToken(ctx, admin, s.AuthorityDir(), k3s.URL()); err != nil {
		return err
	}
	key, err := identity.LoadKey(s.KeyFile())
	if err != nil {
		return err
	}
	own, err := KubeconfigIssuer(s.AuthorityDir()).Issue(ctx, admission.TokenID(key.Fingerprint()), s.Host, false, identity.DefaultValidity)
	if err != nil {
		return fmt.Errorf("make this host's token in Kubernetes: %w", err)
	}
	return SaveKubeconfig(s, own)
}

// SaveKubeconfig writes this host's kubeconfig. The agent renews it.
func SaveKubeconfig(s settings.Settings, kubeconfig []byte) error {
	dir := standby.Kept(s.Data)
	if err := durable.MkdirPublic(dir); err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, admission.KubeconfigFile), kubeconfig, 0o600)
}

// KubeconfigIssuer makes the hosts' kubeconfigs where K3s runs the fleet's etcd.
func KubeconfigIssuer(dir string) apiserver.Issuer {
	return apiserver.Issuer{File: filepath.Join(dir, admission.KubeconfigFile), Servers: settings.ListedAddresses(admission.ListIn(dir)), Namespace: apiserver.DefaultConfig().Namespace}
}
