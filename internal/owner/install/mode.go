package install

import (
	"context"
	"fmt"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// readPolicy returns what the fleet runs with. A restored fleet, and one that this host joins, may have any mode.
// If etcd cannot tell, the mode is membership.UnknownMode.
func (e *Installer) readPolicy(ctx context.Context, list *identity.List) membership.Policy {
	unknown := membership.Policy{Mode: membership.UnknownMode}
	f, err := fleet.Open(e.Config, e.Progress)
	if err != nil {
		return unknown
	}
	defer f.Close()
	policy := f.Settings.Policy()
	if here, err := f.Settings.Standing(); err == nil && list.Founding() && !here.Datastore {
		return policy // there is no etcd yet
	}
	err = f.Call(ctx, func(ctx context.Context) error {
		stored, err := etcd.LoadPolicy(ctx, f.KV)
		stored.Fill(&policy)
		return err
	})
	if err != nil {
		return unknown
	}
	return policy
}

// describeMode says what Suffrage does by itself, and how to change that.
func describeMode(p membership.Policy) string {
	var said string
	switch p.Mode {
	case membership.DryRun:
		said = fmt.Sprintf("The mode is dry-run: Suffrage measures and reports.\nTo let it move votes: %s", advice.Sudo("suffrage mode active"))
	case membership.LeadOnly:
		said = fmt.Sprintf("The mode is lead: Suffrage moves etcd's leader by itself.\nTo let it move votes too: %s",
			advice.Sudo("suffrage mode active"))
	case membership.Active:
		said = fmt.Sprintf("The mode is ACTIVE: Suffrage moves votes and etcd's leader by itself.\nTo stop that: %s",
			advice.Sudo("suffrage mode dry-run"))
	default:
		return fmt.Sprintf("The mode could not be read. To see it: %s", advice.Sudo("suffrage mode"))
	}
	if p.Paused != nil && p.Paused.Value {
		said += fmt.Sprintf("\n%s\nTo end the pause: %s",
			view.Wrap("It was paused by "+text.Line(p.Paused.By)+", and starts nothing.", ""), advice.Sudo("suffrage resume"))
	}
	return said
}

// describeRegrow says how a restored fleet gets its voters.
func describeRegrow(voters int) string {
	return view.Wrap(fmt.Sprintf("The restored fleet grows to %d voters, in every mode. The controller adds two whenever two more hosts have joined.", voters), "")
}
