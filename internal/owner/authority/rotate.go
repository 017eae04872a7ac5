package authority

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/admission"
	"suffrage/membership"
)

const (
	// pollInterval is how often a rotation looks whether the next step is possible.
	pollInterval = time.Second
	// unattendedWait is how long a rotation that nobody asked for waits for one host.
	unattendedWait = 2 * time.Minute
)

var errRotationStopped = errors.New("stopped before the end; all hosts stay connected. To continue, run the same command again")

// Rotate replaces the fleet's CA while all hosts stay connected. next is what the operator must still do.
func Rotate(ctx context.Context, f *fleet.Client) (r admission.Replacement, next string, err error) {
	clients, _ := clientNames(ctx, f) // the operator asked for it, also without etcd
	if clients != "" {
		f.Progress.Printf("warning: these clients cannot connect again until they get the new ca.crt: %s\n  → as soon as %s has it, for each: suffrage client add", clients, f.Settings.Etcd.CA)
	}
	if r, next, err = runRotation(ctx, f, false); err == nil && clients != "" {
		next += "\nThese clients need the new ca.crt before they can connect again: " + clients +
			"\n  → now, for each: suffrage client add NAME --prefix PREFIX --dir DIR"
	}
	return r, next, err
}

// clientNames lists the clients that have not expired. They have their own copies of ca.crt.
func clientNames(ctx context.Context, f *fleet.Client) (string, error) {
	if f.Settings.Distro().Embedded {
		return "", nil
	}
	list, err := action.ListClients(ctx, f)
	var names []string
	for _, c := range list.Clients {
		if time.Now().Before(c.NotAfter) {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, ", "), err
}

// rotateUnattended replaces the CA after a removal. It begins only if it can end without the operator.
func rotateUnattended(ctx context.Context, f *fleet.Client, reason string) error {
	state, err := f.Inspect(ctx)
	if err != nil {
		return err
	}
	v := state.Inputs.View
	for _, h := range v.Hosts {
		if !h.Reachable {
			return fmt.Errorf("the agent of %s does not answer", h.Name)
		}
	}
	switch {
	case v.Error != "":
		return errors.New(v.Error)
	case f.Settings.Distro().OwnMember && !canSpareVoter(v):
		return errors.New("each voter must restart etcd, and that pauses it unless three voters answer")
	}
	if clients, err := clientNames(ctx, f); err != nil {
		return err
	} else if clients != "" {
		return fmt.Errorf("these clients would need a new ca.crt at once: %s", clients)
	}
	f.Progress.Printf("Replacing the CA, because %s.", reason)
	_, _, err = runRotation(ctx, f, true)
	return err
}

// runRotation asks the CA for the next step until the replacement is complete, and restarts the voters that the CA
// names. With unattended it fails where it would need the operator.
func runRotation(ctx context.Context, f *fleet.Client, unattended bool) (r admission.Replacement, next string, err error) {
	f.CheckSplit(ctx)
	if err := prepareRotation(ctx, f); err != nil {
		return r, "", err
	}
	type restart struct {
		host   string
		forget bool
	}
	agents := f.Settings.Distro().OwnMember // they restart etcd, until one cannot
	tried, last, since := map[restart]int{}, "", time.Now()
	for begun := false; ; begun = true {
		wasDone := r.Done
		r = admission.Replacement{}
		ob := fleet.Observe(ctx, f.Settings.Etcd, f.Roster())
		if begun && ob.Error == "" {
			if err := waitForOperation(ctx, f, unattended); err != nil {
				return r, "", err
			}
		}
		members := ob.Members
		if err := Call(ctx, f.Settings.Path, f.Progress, "replace", admission.OwnerRequest{Etcd: etcdAddresses(members), Continue: begun}, &r); err != nil {
			return r, "", err
		}
		if r.Done && !r.Blocked() {
			return r, "", waitForToken(ctx, f)
		}
		if wasDone && !r.Done { // one more replacement has begun
			clear(tried)
		}
		for _, host := range r.Restart {
			agents = agents && tried[restart{host, r.Done}] < 2
		}
		if agents && len(r.Restart) > 0 && len(r.Waits) == 0 {
			for _, host := range r.Restart {
				tried[restart{host, r.Done}]++
			}
			if agents, err = restartForRotation(ctx, f, r.Restart...); err != nil {
				return r, "", fmt.Errorf("%w; to continue, run the same command again", err)
			} else if agents {
				continue
			}
		}
		now := describeRotationWait(r, agents, members)
		if now != last {
			since = time.Now()
		}
		switch byHand := !agents && len(r.Restart) > 0; {
		case unattended && byHand:
			return r, "", errors.New("the agents cannot restart etcd")
		case unattended && time.Since(since) > unattendedWait:
			return r, "", errors.New(strings.Join(r.Waits, "; "))
		case r.Done && byHand:
			return r, " So that etcd forgets the old one too, restart it once more on each voter, one after the other:\n" + restartCommands(members), nil
		}
		if now != last {
			for line := range strings.Lines(now) {
				f.Progress.Printf("%s", strings.TrimSuffix(line, "\n"))
			}
			last = now
		}
		if !poll.Sleep(ctx, pollInterval) {
			return r, "", errRotationStopped
		}
	}
}

// prepareRotation refuses during an operation, because Suffrage's etcd could not restart its voters then. With K3s
// the operation's controller would lose its token for some seconds. It also ends the maintenance that an interrupted
// run has left.
func prepareRotation(ctx context.Context, f *fleet.Client) error {
	own := f.Settings.Distro().OwnMember
	if own && f.ViewEtcd(ctx).Error != "" {
		return nil // the owner may be restarting etcd by hand
	}
	switch open, err := f.OpenOperation(ctx); {
	case err != nil && own: // with K3s an interrupted run may have left no token
		return fmt.Errorf("cannot tell whether an operation is open: %w", err)
	case err == nil && open != nil:
		return errOperationOpen(open)
	case own:
		return action.FinishMaintenance(ctx, f, rotationActor())
	}
	return RenewPermissions(ctx, f.Settings, "")
}

func errOperationOpen(open *membership.Operation) error {
	return fmt.Errorf("operation %s is open: wait until it has ended: suffrage operations show %[1]s", open.ID)
}

// waitForOperation waits while an operation is open. One may have started in the same moment as the rotation, or may
// replace a dead voter. An unreadable journal is no reason to wait: the rotation itself restarts etcd and ends tokens.
func waitForOperation(ctx context.Context, f *fleet.Client, unattended bool) error {
	for said := false; ; said = true {
		open, err := f.OpenOperation(ctx)
		switch {
		case err != nil || open == nil:
			return nil
		case unattended:
			return errOperationOpen(open)
		case !said:
			f.Progress.Printf("Waiting until operation %s has ended", open.ID)
		}
		if !poll.Sleep(ctx, pollInterval) {
			return errRotationStopped
		}
	}
}

// waitForToken waits until this host has the Kubernetes token that comes with its new certificate.
func waitForToken(ctx context.Context, f *fleet.Client) error {
	if !f.Settings.Distro().Embedded {
		return nil
	}
	return machine.WaitReady(ctx, f.Progress, unattendedWait, func(context.Context) string {
		if !admission.Renewed(f.Settings.Dir, f.Settings.HostList()) {
			return "this host has not renewed its certificate and token yet"
		}
		return ""
	})
}

func rotationActor() action.Actor {
	return action.Actor{By: "authority replace", Reason: "requested by " + action.CurrentUser()}
}

// restartForRotation restarts voters through their agents. It returns false if the agents cannot do that.
func restartForRotation(ctx context.Context, f *fleet.Client, hosts ...string) (bool, error) {
	err := action.RestartVoters(ctx, f, rotationActor(), hosts...)
	if errors.As(err, new(action.AgentError)) {
		f.Progress.Printf("The agents cannot restart etcd: %v", err)
		return false, nil
	}
	return err == nil, err
}

// describeRotationWait says what has to happen before the next step.
func describeRotationWait(r admission.Replacement, agents bool, members []membership.Member) string {
	var b strings.Builder
	if len(r.Restart) > 0 && !agents {
		fmt.Fprintf(&b, "Restart etcd on %s, one after the other. Wait each time until 'suffrage status' says healthy:\n%s\n", strings.Join(r.Restart, ", "), restartCommands(members))
	}
	for _, w := range r.Waits {
		fmt.Fprintf(&b, "Waiting for %s\n", w)
	}
	return b.String()
}

// restartCommands restart one voter by hand. With fewer than three voters, host down would refuse.
func restartCommands(members []membership.Member) string {
	const restart = "  sudo systemctl restart suffrage-member"
	if len(membership.View{Members: members}.Voters()) < 3 {
		return restart
	}
	return "  sudo suffrage host down HOST --no-drain &&\n" + restart + " &&\n  sudo suffrage host up HOST"
}

// etcdAddresses is where the etcd of each member serves clients and peers, as admission.OwnerRequest has it.
func etcdAddresses(members []membership.Member) map[string]netip.AddrPort {
	out := map[string]netip.AddrPort{}
	add := func(key string, urls []string) {
		for _, text := range urls {
			u, err := url.Parse(text)
			if err != nil {
				continue
			}
			if at, err := netip.ParseAddrPort(u.Host); err == nil && !strings.HasPrefix(u.Host, "127.") {
				out[key] = at
			}
		}
	}
	for _, m := range members {
		if m.Host != "" {
			add(m.Host, m.ClientURLs)
			add(admission.PeerKey(m.Host), m.PeerURLs)
		}
	}
	return out
}
