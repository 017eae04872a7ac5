package authority

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/rules/distro"
	"suffrage/internal/service/admission"
	"suffrage/membership"
)

const (
	// pollInterval is how often a rotation looks whether the next step is possible.
	pollInterval = time.Second
	// unattendedWait is how long a rotation that nobody asked for waits for one host.
	unattendedWait = 2 * time.Minute
	// retryTime is how long such a rotation repeats a call that fails. It often follows a change of the voters, and then
	// etcd may elect a leader, or the new voter's API server may still be starting.
	retryTime = 30 * time.Second
)

var errRotationStopped = errors.New("stopped before the end; all hosts stay connected")

// rotateUnattended replaces the CA after a removal. It begins only if it can end without the operator.
func rotateUnattended(ctx context.Context, f *fleet.Client, reason string, limit Limit) error {
	var v membership.View
	err := retry(ctx, f.Progress, func() error {
		state, err := f.Inspect(ctx)
		if v = state.Inputs.View; err == nil && v.Error != "" {
			err = errors.New(v.Error)
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := checkUnattended(ctx, f, v, ""); err != nil {
		return err
	}
	if limit == NoRestarts && f.Settings.Distro().OwnMember {
		return errors.New("each voter must restart etcd, and you have not confirmed that")
	}
	f.Progress.Printf("Replacing the CA, because %s.", reason)
	r := &rotator{f: f, unattended: true}
	return procedure.Procedure{Steps: r.steps()}.RunAsPart(ctx)
}

// rotationQuestion says what the owner will notice of a new CA.
func rotationQuestion(d distro.Distro) string {
	if d.Embedded {
		return "K3s does not restart, and all hosts get new Kubernetes tokens. Replace the CA?"
	}
	return "The etcd of each voter will restart twice, one after the other. Replace the CA?"
}

// retry repeats try for retryTime, and returns its last error. It says each new reason, and never interrupts a try.
func retry(ctx context.Context, progress fleet.Progress, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, retryTime)
	defer cancel()
	said := ""
	return poll.Until(ctx, pollInterval, func() error {
		err := try()
		if err != nil && err.Error() != said {
			said = err.Error()
			progress.Printf("Trying again, for up to %s: %s", retryTime, text.Line(said))
		}
		return err
	})
}

// rotator asks the CA for the next step until the replacement is complete, and restarts the voters that the CA names.
type rotator struct {
	f *fleet.Client
	// unattended makes it fail where it would need the operator.
	unattended bool

	// result has the CA's last answer, and members are those that it was told.
	result  Rotated
	members []membership.Member
	// agentsRestart is true until an agent cannot restart etcd. restarts counts the tries.
	agentsRestart bool
	restarts      map[voterRestart]int
	// wait is the reason that was printed last, at waitSince.
	wait      string
	waitSince time.Time
}

// steps all run in every run, because the CA knows how far it is. Another host may have finished the replacement that
// this host's journal names, and the operator then needs a new one.
func (r *rotator) steps() []procedure.Step {
	return []procedure.Step{
		{Name: unfinished.RotationBegin, Title: "make the new CA", Do: r.beginRotation, Always: true},
		{Name: "switch", Title: "have all hosts trust it, and renew their certificates", Do: r.waitForSwitch, Always: true},
		{Name: "forget", Title: "have all hosts forget the old CA", Do: r.waitForEnd, Always: true},
	}
}

// beginRotation has the CA begin a replacement, unless one is under way.
func (r *rotator) beginRotation(ctx context.Context) error {
	r.f.CheckSplit(ctx)
	err := r.try(ctx, func() error {
		if err := prepareRotation(ctx, r.f); err != nil {
			return err
		}
		r.agentsRestart, r.restarts, r.waitSince = r.f.Settings.Distro().OwnMember, map[voterRestart]int{}, time.Now()
		return r.askCA(ctx, false)
	})
	if ctx.Err() != nil { // the CA may have begun
		return err
	}
	return procedure.Refuse(err)
}

func (r *rotator) waitForSwitch(ctx context.Context) error {
	return r.advanceUntil(ctx, func() bool { return r.result.Done })
}

func (r *rotator) waitForEnd(ctx context.Context) error {
	if err := r.advanceUntil(ctx, func() bool { return r.result.Done && !r.result.Blocked() }); err != nil {
		return err
	}
	return waitForToken(ctx, r.f)
}

// advanceUntil restarts voters or waits, and asks the CA again, until its answer is the wanted one.
func (r *rotator) advanceUntil(ctx context.Context, reached func() bool) error {
	for !reached() {
		restarted, err := r.restartNamedVoters(ctx)
		if err == nil && !restarted {
			err = r.waitForHosts(ctx)
		}
		if err == nil {
			err = r.try(ctx, func() error { return r.askCA(ctx, true) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// askCA has the CA go as far as it can, and notes its answer.
func (r *rotator) askCA(ctx context.Context, begun bool) error {
	ob := fleet.Observe(ctx, r.f.Settings.Etcd, r.f.Roster())
	var v membership.View
	ob.Fill(&v)
	if begun && mayRunOperation(v) {
		if err := waitForOperation(ctx, r.f, r.unattended); err != nil {
			return err
		}
	}
	var answer admission.Replacement
	request := admission.OwnerRequest{Etcd: etcdAddresses(ob.Members), Continue: begun}
	if err := Call(ctx, r.f.Settings.Path, r.f.Progress, "replace", request, &answer); err != nil {
		return err
	}
	if r.result.Done && !answer.Done { // one more replacement has begun
		clear(r.restarts)
	}
	r.result.Replacement, r.members = answer, ob.Members
	return nil
}

// try retries only for an unattended rotation. An operator learns of a failure at once. step must include its checks,
// because an operation may begin between two tries.
func (r *rotator) try(ctx context.Context, step func() error) error {
	if r.unattended {
		return retry(ctx, r.f.Progress, step)
	}
	return step()
}

// waitForHosts says what the CA waits for, and pauses. It ends the procedure if only restarts by hand are left.
func (r *rotator) waitForHosts(ctx context.Context) error {
	answer := r.result.Replacement
	now := describeRotationWait(answer, r.agentsRestart, r.members)
	if now != r.wait {
		r.waitSince = time.Now()
	}
	switch byHand := !r.agentsRestart && len(answer.Restart) > 0; {
	case r.unattended && byHand:
		return errors.New("the agents cannot restart etcd")
	case r.unattended && time.Since(r.waitSince) > unattendedWait:
		return errors.New(strings.Join(answer.Waits, "; "))
	case answer.Done && byHand:
		r.result.Next = " So that etcd forgets the old one too, restart it once more on each voter, one after the other:\n" + restartCommands(r.members)
		return procedure.ErrEnd
	}
	if now != r.wait {
		for line := range strings.Lines(now) {
			r.f.Progress.Printf("%s", strings.TrimSuffix(line, "\n"))
		}
		r.wait = now
	}
	if !poll.Sleep(ctx, pollInterval) {
		return errRotationStopped
	}
	return nil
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
	return procedure.Wait(ctx, f.Progress, unattendedWait, func(context.Context) string {
		if !admission.Renewed(f.Settings.Dir, f.Settings.HostList()) {
			return "this host has not renewed its certificate and token yet"
		}
		return ""
	})
}

// describeRotationWait says what has to happen before the next step.
func describeRotationWait(r admission.Replacement, agents bool, members []membership.Member) string {
	var b strings.Builder
	if len(r.Restart) > 0 && !agents {
		fmt.Fprintf(&b, "Restart etcd on %s, one after the other. Wait each time until '%s' says healthy:\n%s\n",
			strings.Join(r.Restart, ", "), advice.Run("suffrage status"), restartCommands(members))
	}
	for _, w := range r.Waits {
		fmt.Fprintf(&b, "Waiting for %s\n", w)
	}
	return b.String()
}

// etcdAddresses is where the etcd of each member serves clients and peers, as admission.OwnerRequest has it.
func etcdAddresses(members []membership.Member) map[string]netip.AddrPort {
	out := map[string]netip.AddrPort{}
	add := func(key string, urls []string) {
		for _, written := range urls {
			u, err := url.Parse(written)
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
