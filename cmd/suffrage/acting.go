package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/apiserver"
	"suffrage/internal/settings"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

// pace is the longest pause between two rounds while the Lease is held, as during
// the soak: each round costs every voter a look, and a proposal.
const pace = 500 * time.Millisecond

// acting ties what a controller acts with: the Lease, etcd, the agents.
func (f *fleet) acting(log *slog.Logger) *control.Acting {
	cfg := f.Settings.Controller.Lease
	cfg.ElectionTimeout, cfg.Log = f.Settings.Member.ElectionTimeout, log
	return &control.Acting{
		Host: f.Settings.Host,
		Away: apiserver.Away,
		Pace: pace,
		Peek: func(ctx context.Context) (*membership.Operation, error) {
			ctx, cancel := context.WithTimeout(ctx, f.callTimeout())
			defer cancel()
			open, _, err := f.lease.Open(ctx)
			return open, err
		},
		Take: func(ctx context.Context, purpose string, lead control.Lead) error {
			return lease.Run(ctx, cfg, f.lease, lease.NewHolder(f.Settings.Host), purpose, func(ctx context.Context, held *lease.Held) error {
				if err := f.lease.Here(ctx, f.client); err != nil {
					return err
				}
				journal, right := etcd.NewJournal(held), f.lease.Right(held.Term())
				changer := etcd.NewChanger(f.Settings.Etcd, f.Settings.Member.ElectionTimeout.Std())
				changer.Open = journal.Load
				return lead(ctx, &control.Operator{
					Journal:  journal,
					Members:  changer,
					Hosts:    orders{f.agents},
					Removals: f.removals(journal, held.Term()),
					History:  etcd.NewHistory(f.client, right),
					Leaders:  etcd.NewLeaderHistory(f.client, right),
					By:       membership.ByController,
					ClearRequest: func(ctx context.Context, r membership.Request) error {
						return etcd.ClearRequest(ctx, f.client, right, r)
					},
					Peer: f.peerURL,
				}, journal.Load)
			})
		},
	}
}

// errDone ends the hold of the Lease.
var errDone = errors.New("done")

// holding has a command do something once while it holds the Lease. If the Lease is lost, the context ends.
func (f *fleet) holding(c *cobra.Command, purpose string, do control.Lead) error {
	return f.hold(c.Context(), purpose, telling(c), do)
}

func (f *fleet) hold(ctx context.Context, purpose string, tell func(string), do control.Lead) error {
	slow := time.AfterFunc(2*time.Second, func() {
		tell(fmt.Sprintf("Waiting for the Lease (another holder may keep it for up to %s)", f.Settings.Controller.Lease.Duration))
	})
	err := f.acting(slog.New(slog.DiscardHandler)).Take(ctx, purpose, func(ctx context.Context, o *control.Operator, open func() (*membership.Operation, error)) error {
		slow.Stop()
		if err := do(ctx, o, open); err != nil {
			return err
		}
		return errDone
	})
	slow.Stop()
	if errors.Is(err, errDone) {
		return nil
	}
	return err
}

// idle refuses while an operation is open.
func idle(open func() (*membership.Operation, error)) error {
	op, err := open()
	if err == nil && op != nil {
		err = fmt.Errorf("operation %s is open: wait until it has ended: suffrage operations show %[1]s", op.ID)
	}
	return err
}

// removals is where the removal of a voter is asked for.
func (f *fleet) removals(journal etcd.Journal, term lease.Term) control.Removals {
	if !f.Settings.Distro().RemovesByNode {
		return etcd.NewRequester(f.client, f.lease, term, f.peerURL)
	}
	return &kube.Requester{Nodes: f.nodes, Term: uint64(term), Check: journal.Check, Members: func(ctx context.Context) ([]membership.Member, error) {
		ob := etcd.NewObserver(f.Settings.Etcd, etcd.Options{HostOf: f.hostOf}).Observe(ctx)
		if ob.Error != "" {
			return nil, errors.New(ob.Error)
		}
		return ob.Members, nil
	}}
}

// remover acts on the removals that are asked for by annotation.
func (f *fleet) remover(who etcd.Candidate, log *slog.Logger) *etcd.Remover {
	changer := etcd.NewChanger(f.Settings.Etcd, f.Settings.Member.ElectionTimeout.Std())
	return &etcd.Remover{Client: f.client, Lease: f.lease, Changer: changer, Who: who, TTL: max(changer.Most()+5*time.Second, f.Settings.SessionTTL().Std()), HostOf: f.hostOf, Log: log}
}

// peerURL is the one that a host has as a member: its mesh address.
func (f *fleet) peerURL(host string) string { return settings.PeerURL(f.roster(), host) }
