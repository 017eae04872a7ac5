package install

import (
	"cmp"
	"context"
	"fmt"
	"time"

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

// firstTarget returns the target that keeps a fleet at its five or seven first voters. With the target of the
// settings, status would advise the owner to remove two of them. It is nil where the settings' target does.
func (e *Installer) firstTarget(voters int, founder string) *etcd.Said[int] {
	odd := min(voters-1+voters%2, membership.MaxTarget)
	if odd <= e.Settings.Policy().Target {
		return nil
	}
	return &etcd.Said[int]{Value: odd, By: "init on " + founder, At: time.Now().UTC()}
}

// storeFirstTarget stores the first target, once all first voters have joined.
func (e *Installer) storeFirstTarget(ctx context.Context, list *identity.List) error {
	first := e.firstTarget(list.Voters, list.First[0])
	if first == nil {
		return nil
	}
	if here, err := e.Settings.Standing(); err != nil || !here.Datastore { // the controller grows a restored fleet
		return err
	}
	f, err := fleet.Open(e.Config, e.Progress)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Call(ctx, func(ctx context.Context) error {
		_, err := etcd.UpdatePolicy(ctx, f.KV, func(p etcd.Policy) (etcd.Policy, error) {
			p.Target = cmp.Or(p.Target, first)
			return p, nil
		})
		return err
	})
}

// describeMode says what Suffrage does by itself, and how to change that.
func describeMode(p membership.Policy) string {
	var said string
	switch p.Mode {
	case membership.DryRun:
		said = fmt.Sprintf("The mode is dry-run: Suffrage measures and reports.\nTo see what it would do: %s", advice.Sudo("suffrage plan"))
	case membership.LeadOnly:
		said = fmt.Sprintf("The mode is lead: Suffrage moves etcd's leader by itself.\nTo see which votes it would move: %s",
			advice.Sudo("suffrage plan"))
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
