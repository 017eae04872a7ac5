package fleet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"suffrage/internal/base/apiserver"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/request"
	"suffrage/lease"
	"suffrage/lease/kubernetes"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

// openLease opens the Lease in its configured store. With Kubernetes it also opens the Nodes.
func (f *Client) openLease() error {
	if f.Settings.Controller.LeaseStore == settings.LeaseInEtcd {
		f.Lease, f.closeKubernetes = etcd.OwnLease(f.KV), func() {}
		return nil
	}
	server, err := f.Settings.Kubernetes.Server()
	if err != nil {
		return fmt.Errorf("controller.lease_store %s: %w", settings.LeaseInKubernetes, err)
	}
	store, err := kubernetes.New(server, f.Settings.Kubernetes.Namespace)
	if err != nil {
		return err
	}
	nodes, err := kube.New(server)
	if err != nil {
		return err
	}
	f.Lease, f.sharedLease, f.Nodes = etcd.SharedLease(store, store.EtcdKey(), f.KV), store, nodes
	f.closeKubernetes = func() { store.Close(); nodes.Close() }
	return nil
}

// pace is the longest pause between two rounds while the Lease is held, as during
// the soak: each round costs every voter a look, and a proposal.
const pace = 500 * time.Millisecond

// Acting returns what a controller needs to change the fleet: the Lease, etcd and the agents.
func (f *Client) Acting(log *slog.Logger) *control.Acting {
	cfg := f.Settings.Controller.Lease
	cfg.ElectionTimeout, cfg.Log = f.Settings.Member.ElectionTimeout, log
	return &control.Acting{
		Host: f.Settings.Host,
		Away: apiserver.Unusable,
		Pace: pace,
		Expire: func(ctx context.Context, r membership.Request, end *request.End) error {
			ctx, cancel := f.Limit(ctx)
			defer cancel()
			return etcd.ClearRequest(ctx, f.KV, nil, r, end)
		},
		Peek: func(ctx context.Context) (*membership.Operation, error) {
			ctx, cancel := f.Limit(ctx)
			defer cancel()
			open, _, err := f.Lease.Open(ctx)
			return open, err
		},
		Take: func(ctx context.Context, purpose string, lead control.Lead) error {
			return lease.Run(ctx, cfg, f.Lease, lease.NewHolder(f.Settings.Host), purpose, func(ctx context.Context, held *lease.Held) error {
				if err := f.Lease.Here(ctx, f.KV); err != nil {
					return err
				}
				journal, right := etcd.NewJournal(held), f.Lease.Right(held.Term())
				changer := f.Changer(held.Term(), time.Time{})
				changer.Open = journal.Load
				return lead(ctx, &control.Operator{
					Journal:   journal,
					Members:   changer,
					Hosts:     Orders{f.Agents},
					Removals:  f.removals(journal, held.Term()),
					History:   journal.History(f.KV, right),
					Leaders:   etcd.NewLeaderHistory(f.KV, right),
					Workloads: f.operationWorkloads(),
					By:        membership.ByController,
					ClearRequest: func(ctx context.Context, r membership.Request, end *request.End) error {
						return etcd.ClearRequest(ctx, f.KV, right, r, end)
					},
					Peer: f.PeerURL,
				}, journal.Load)
			})
		},
	}
}

// DescribeLeaseWait says why a controller that wants the Lease has to wait for it. It returns "" if the Lease is free.
func (f *Client) DescribeLeaseWait(seen lease.Seen) string {
	switch r := seen.Record; {
	case seen.Version == "":
		return fmt.Sprintf("waiting for the Lease: its first holder must wait %v", f.Settings.Controller.Lease.Duration)
	case r.Holder.Host != "":
		return fmt.Sprintf("waiting for the Lease: %s has it (%s); if that host is down, another controller takes it after %v",
			r.Holder.Host, r.Purpose, r.Duration)
	}
	return ""
}

// errDone ends the hold of the Lease.
var errDone = errors.New("done")

// errReadOnly is the reason why a former K3s server can change nothing.
var errReadOnly = errors.New("is no K3s server, and its Kubernetes token only reads: run this on a server")

// CheckWrites refuses on a former K3s server, whose token only reads.
func (f *Client) CheckWrites() error {
	if f.ReadOnly() {
		return fmt.Errorf("nothing was changed: %s %w", f.Settings.Host, errReadOnly)
	}
	return nil
}

// WithLease calls do once while it holds the Lease. The context ends if the Lease is lost.
func (f *Client) WithLease(ctx context.Context, purpose string, tell Progress, do func(context.Context, *control.Operator) error) error {
	if err := f.CheckWrites(); err != nil {
		return err
	}
	stop := tell.IfSlow(fmt.Sprintf("Waiting for the Lease (another holder may keep it for up to %s)", f.Settings.Controller.Lease.Duration))
	err := f.Acting(slog.New(slog.DiscardHandler)).Take(ctx, purpose, func(ctx context.Context, o *control.Operator, _ func() (*membership.Operation, error)) error {
		stop()
		if err := do(ctx, o); err != nil {
			return err
		}
		return errDone
	})
	stop()
	if errors.Is(err, errDone) {
		return nil
	}
	return err
}

// removals is where the removal of a voter is asked for.
func (f *Client) removals(journal etcd.Journal, term lease.Term) control.Removals {
	if !f.Settings.Distro().RemovesByNode {
		return etcd.NewRequester(f.KV, f.Lease, term, f.PeerURL)
	}
	return &kube.Requester{Nodes: f.Nodes, Term: uint64(term), Check: journal.Check, Members: func(ctx context.Context) ([]membership.Member, error) {
		ob := etcd.NewObserver(f.Settings.Etcd, etcd.Options{HostOf: f.hostOf}).Observe(ctx)
		if ob.Error != "" {
			return nil, errors.New(ob.Error)
		}
		return ob.Members, nil
	}}
}

// Remover returns the worker that carries out removal requests.
func (f *Client) Remover(who etcd.Candidate, log *slog.Logger) *etcd.Remover {
	changer := etcd.NewChanger(f.Settings.Etcd, f.Settings.Member.ElectionTimeout.Std())
	return &etcd.Remover{Client: f.KV, Lease: f.Lease, Changer: changer, Who: who, TTL: max(changer.Most()+5*time.Second, f.Settings.SessionTTL().Std()), HostOf: f.hostOf, Log: log}
}
