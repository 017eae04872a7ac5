package daemon

import (
	"context"
	"fmt"
	"slices"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/k3s/k3srelease"
	"suffrage/internal/owner/machine"
	"suffrage/membership"
	"suffrage/membership/host"
)

// serverCorrector makes sure that an older K3s can start as etcd-only. Such a K3s waits for the host in its setting
// "server" before it starts etcd (k3s-io/k3s#12754), and that host may have lost its vote.
type serverCorrector struct {
	// version returns the K3s that a start would run.
	version func(context.Context) (string, error)
	// findReady returns the address and port of another host's API server, or "".
	findReady func(context.Context) string
	// setServer writes the setting.
	setServer func(ctx context.Context, url string) error
	// losesVote reports whether the server is about to lose its vote.
	losesVote func(context.Context) bool
}

func newServerCorrector(s settings.Settings, k *host.K3s) serverCorrector {
	return serverCorrector{
		version: machine.NewStandby(s, nil).K3sVersion(),
		findReady: func(ctx context.Context) string {
			kubernetes, listed := s.Kubernetes, settings.ListedAddresses(s.HostList())
			kubernetes.Servers = func() []string {
				return slices.DeleteFunc(listed(), func(address string) bool { return address == k.Address })
			}
			return kubernetes.FindReady(ctx)
		},
		setServer: func(ctx context.Context, url string) error {
			unit, err := k.Server(ctx)
			if err != nil {
				return err
			}
			return unit.SetServer(k.Config, url)
		},
		losesVote: func(ctx context.Context) bool {
			open, _, _ := openOperationAndMark(ctx, s) // if that is unknown, the server stays full
			return open != nil && open.Change() != membership.StepDown
		},
	}
}

// correct replaces a server that is gone. If it cannot, it refuses the step down. Exception: a server that loses its
// vote next needs no etcd.
func (c serverCorrector) correct(ctx context.Context, k3s k3sconfig.Settings) error {
	old := k3s.Last("server")
	if old.Value == "" {
		return nil
	}
	version, _ := c.version(ctx) // an unknown one has no known fault
	if !k3srelease.Has(version, k3srelease.WaitsAsEtcdOnly) || k3s.IsServerListening(ctx) {
		return nil
	}
	next := "take --server out of its unit"
	if old.From != k3sconfig.CommandLine {
		next = "wait until another API server is ready"
		if ready := c.findReady(ctx); ready != "" {
			err := c.setServer(ctx, "https://"+ready)
			if err == nil {
				return nil
			}
			next = err.Error()
		}
	}
	if c.losesVote(ctx) {
		return nil
	}
	return fmt.Errorf("as etcd-only, K3s %s would wait for %s, which does not answer: %s, or upgrade K3s", version, old.Value, next)
}
