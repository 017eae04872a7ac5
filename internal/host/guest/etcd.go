package guest

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/localetcd"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/k3s/additions"
	"suffrage/membership/etcd"
)

// etcdTimeout is for this host's own member, which answers without a quorum.
const etcdTimeout = 3 * time.Second

// AskEtcd returns the Facts that the running etcd of a voter knows. In any other role it returns the zero Facts.
func (k K3s) AskEtcd(ctx context.Context) (f Facts, err error) {
	if k.Role() != additions.Voter {
		return f, nil
	}
	cfg := etcd.DefaultConfig()
	cfg.Endpoints = []string{localetcd.Endpoint(ctx)}
	cfg.CA, cfg.Cert, cfg.Key = k.Paths.EtcdTLS()
	client, err := cfg.Client()
	if err != nil {
		return f, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, etcdTimeout)
	defer cancel()
	list, err := client.MemberList(ctx, clientv3.WithSerializable())
	if err != nil {
		return f, err
	}
	f.Voters = []string{}
	for _, m := range list.Members {
		if m.ID != list.Header.MemberId && !m.IsLearner && len(m.PeerURLs) > 0 {
			f.Voters = append(f.Voters, additions.HostOf(m.PeerURLs[0]))
		}
	}
	f.Records, err = bootstrap.Fetch(ctx, client)
	return f, err
}
