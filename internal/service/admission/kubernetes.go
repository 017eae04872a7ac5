package admission

import (
	"context"
	"encoding/hex"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
)

// Kubernetes gives hosts access to the API server of a fleet whose etcd K3s runs.
type Kubernetes interface {
	// Refresh renews the CA's own token if that is due, and follows a change of K3s's CA.
	Refresh(ctx context.Context, validity time.Duration) error
	// Cluster names the cluster, as Request.K3s does.
	Cluster() (string, error)
	// Issue makes a kubeconfig for the host with this TokenID. With readOnly, a standby's may only read.
	Issue(ctx context.Context, id, host string, readOnly bool, validity time.Duration) ([]byte, error)
	// Revoke invalidates the tokens of one host, and RevokeAll every token that was ever made.
	Revoke(ctx context.Context, id string) error
	RevokeAll(ctx context.Context, validity time.Duration) error
}

// kubernetesTimeout bounds a few calls of the API server on a LAN.
const kubernetesTimeout = 15 * time.Second

// withKubernetesTimeout returns a context whose timeout allows a few calls of the API server.
func withKubernetesTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return rtt.WithTimeout(ctx, kubernetesTimeout, rtt.Connect+5*rtt.Quorum)
}

// TokenID returns the name of a host's Kubernetes tokens. It comes from the host's key, so a reinstalled
// host of the same name has another one.
func TokenID(key identity.Fingerprint) string { return hex.EncodeToString(key[:10]) }

// issueJoinKubeconfig returns the kubeconfig for a host that joins. It refuses a host that is not in the
// fleet's K3s cluster. It returns "" if K3s does not run the fleet's etcd.
func (s *Server) issueJoinKubeconfig(ctx context.Context, r Request, h identity.RosterHost) (string, error) {
	if s.kubernetes == nil {
		return "", nil
	}
	cluster, err := s.kubernetes.Cluster()
	if err == nil && r.K3s != cluster { // K3s may have rotated its CA
		if err := s.refreshKubernetes(ctx); err != nil {
			return "", s.refuseForMissingToken(err)
		}
		cluster, err = s.kubernetes.Cluster()
	}
	switch {
	case err != nil:
		return "", err
	case r.K3s == "":
		return "", newRefused(OtherK3s, "K3s runs this fleet's etcd, and no K3s runs on this host: install K3s here, as an agent or a server of the same cluster, then run the same command again")
	case r.K3s != cluster:
		return "", newRefused(OtherK3s, "K3s on this host belongs to another cluster than the fleet's: compare the address with the line that '%s' printed; if K3s's CA was rotated, restart K3s here",
			advice.Sudo("suffrage host invite"))
	}
	return s.issueKubeconfig(ctx, h, r.root != nil)
}

// refreshKubernetes updates the CA's own kubeconfig. It takes mu, because a replacement of the CA writes
// the same file.
func (s *Server) refreshKubernetes(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := withKubernetesTimeout(ctx)
	defer cancel()
	return s.kubernetes.Refresh(ctx, s.validity)
}

// issueKubeconfig returns a kubeconfig with a new token for a host, or "" if K3s does not run the fleet's
// etcd. A standby's token is read-only, but only if the host has a root key. Otherwise it may run an older
// version, which would not change its token when it gets a vote.
func (s *Server) issueKubeconfig(ctx context.Context, h identity.RosterHost, hasRoot bool) (string, error) {
	if s.kubernetes == nil {
		return "", nil
	}
	ctx, cancel := withKubernetesTimeout(ctx)
	defer cancel()
	text, err := s.kubernetes.Issue(ctx, TokenID(h.Fingerprint), h.Name, hasRoot, s.validity)
	if err != nil {
		return "", s.refuseForMissingToken(err)
	}
	return string(text), nil
}

// refuseForMissingToken logs why the API server gave no token, and returns the refusal that tells the host
// what to do.
func (s *Server) refuseForMissingToken(err error) error {
	s.log.Error("cannot make a host's token at K3s's API server", "err", err)
	return newRefused(Failed, "the authority cannot make a token at K3s's API server: check that K3s runs, and run the same command again; "+
		"if that fails too, first run '%s' on %s, or '%s' on a server with a copy",
		advice.Sudo("suffrage init").There(), s.List().Signer().Name, advice.Sudo("suffrage authority take").There())
}
