package install

import (
	"context"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/hostconfig"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// openSteps returns what is still to set up after init. It asks no agent, because they have only just started.
func (e *Installer) openSteps(ctx context.Context, list *identity.List, policy membership.Policy, etcdRuns bool) []view.SetupStep {
	var marks map[string]membership.Mark
	if etcdRuns && policy.Mode != membership.UnknownMode {
		var err error
		if marks, err = e.readMarks(ctx); err != nil {
			return view.OpenSteps(policy, nil, hostconfig.OwnSecrets(e.Settings)) // status names the unmarked hosts later
		}
	}
	var hosts []membership.Host
	for _, h := range list.Hosts {
		hosts = append(hosts, membership.Host{Name: h.Name, Mark: marks[h.Name]})
	}
	return view.OpenSteps(policy, hosts, hostconfig.OwnSecrets(e.Settings))
}

func (e *Installer) readMarks(ctx context.Context) (map[string]membership.Mark, error) {
	f, err := fleet.Open(e.Config, e.Progress)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	look, err := fleet.ReadMarks(ctx, f.KV, f.Nodes)
	return look.Marks, err
}
