package admission

import (
	"cmp"
	"context"
	"time"

	"suffrage/internal/identity"
)

// Kubernetes gives hosts access to the API server of a fleet whose etcd K3s runs.
type Kubernetes interface {
	// Cluster names the cluster, as Request.K3s does.
	Cluster() (string, error)
	// Issue makes a kubeconfig that is good for this long.
	Issue(ctx context.Context, validity time.Duration) ([]byte, error)
}

// access makes the kubeconfig of a new host, which has to be in the cluster of K3s that the fleet is.
func (s *Server) access(ctx context.Context, r Request) (string, error) {
	if s.kubernetes == nil {
		return "", nil
	}
	cluster, err := s.kubernetes.Cluster()
	switch {
	case err != nil:
		return "", err
	case r.K3s == "":
		return "", &Refused{OtherK3s, "K3s runs this fleet's etcd, and no K3s runs on this host: install K3s here, as an agent or a server of the same cluster, then run the same command again"}
	case r.K3s != cluster:
		return "", &Refused{OtherK3s, "K3s on this host belongs to another cluster than the fleet's: compare the address with the line that 'sudo suffrage host invite' printed"}
	}
	return s.issue(ctx)
}

// issue makes a kubeconfig that outlasts the host's certificate, with which it is renewed.
func (s *Server) issue(ctx context.Context) (string, error) {
	if s.kubernetes == nil {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	validity := cmp.Or(s.validity, identity.DefaultValidity)
	text, err := s.kubernetes.Issue(ctx, validity)
	if err != nil {
		s.log.Error("a host got no access to K3s's API server", "err", err)
		return "", &Refused{Failed, "the authority cannot make a token at K3s's API server: run 'sudo suffrage init' on the fleet's first host, then the same command here again"}
	}
	return string(text), nil
}
