package readdress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/agent"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/host"
)

// Readdress moves this host to its new address in a fleet with a signed list, and returns that address.
// It detects the address if given is empty. authorityAddress is needed if the CA's host has moved too.
// confirm makes the operator type a phrase.
func Readdress(ctx context.Context, s settings.Settings, given, authorityAddress string, progress fleet.Progress, confirm func(phrase string) error) (to netip.Addr, err error) {
	key, err := identity.LoadKey(s.KeyFile())
	if err != nil {
		return to, config.Invalid(err)
	}
	l, self, _ := s.ListEntry()
	to = self.Address
	if given != "" || !settings.HasAddress(to) || machine.RejectVirtualIP(s, to) != nil {
		at, err := machine.DetectAddress(s, given)
		if err != nil {
			return to, err
		}
		to = at.Address
	}
	here, err := s.Standing()
	if err != nil {
		return to, err
	}
	authority := l.Authority
	if authorityAddress != "" {
		a, err := identity.ParseAddress(authorityAddress)
		if err != nil {
			return to, config.Invalid(fmt.Errorf("--authority: %w", err))
		}
		authority = netip.AddrPortFrom(a, l.Authority.Port())
	}
	register := func(ctx context.Context) error {
		if err := registerAddress(ctx, s, key, to, authority); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		units := []string{machine.AgentUnit, machine.ControllerUnit}
		if l, _, _ := s.ListEntry(); l != nil && l.Signer().Name == s.Host {
			units = append(units, machine.AuthorityUnit)
			if to != self.Address {
				progress.Printf("If other hosts have new addresses too, run on each: %s",
					advice.Sudo("suffrage cluster readdress --authority %s", to))
			}
		}
		return services.Local().Run(ctx, host.JobRestart, units...)
	}
	if !here.Datastore {
		return to, register(ctx)
	}
	return to, readdressVoter(ctx, s, to == self.Address, register, progress, confirm)
}

// readdressVoter calls register, which changes the host list, and then moves this host's member. With a
// quorum both happen under the Lease, and a serving voter is in maintenance until it serves again.
// unchanged means that the host list has the right address already.
func readdressVoter(ctx context.Context, s settings.Settings, unchanged bool, register func(context.Context) error, progress fleet.Progress, confirm func(string) error) error {
	f, err := fleet.Open(s.Path, progress)
	if err != nil {
		return err
	}
	defer f.Close()
	v, err := viewForReaddress(ctx, f.Inspect, progress, confirm)
	if err != nil {
		return err
	}
	if v.Error != "" { // nobody can take the Lease without a quorum
		if err := register(ctx); err != nil {
			return err
		}
		if err := rewritePeerURLs(ctx, f, nil); err != nil {
			return err
		}
		if err := commitPeerURL(ctx, s.Path, progress); err != nil {
			progress.Printf("warning: other voters may still look for %s at an earlier address: %v; check with: %s",
				s.Host, err, advice.Run("suffrage status"))
		}
		return nil
	}
	own, err := member.IdentityOf(s.Member.DataDir)
	if err != nil {
		return err
	}
	serving := func(m membership.Member) bool { return m.ID == own.Member && m.Responding }
	var moveErr error // etcd may have stopped even so, and then the maintenance must last
	move := func(ctx context.Context, o *control.Operator) error {
		if moveErr = register(ctx); moveErr == nil {
			moveErr = rewritePeerURLs(ctx, f, o)
		}
		return nil
	}
	actor := action.Actor{By: "cluster readdress on " + s.Host, Reason: "requested by " + action.CurrentUser()}
	m := f.Maintainer(progress)
	m.Workloads = nil
	m.Look = func(ctx context.Context) (membership.Inputs, error) {
		state, err := f.State(ctx)
		members := state.Inputs.View.Members
		if i := slices.IndexFunc(members, serving); i >= 0 { // after an interrupted run no host has its peer address
			members[i].Host = s.Host
		}
		return state.Inputs, err
	}
	switch i := slices.IndexFunc(v.Members, serving); {
	case i < 0: // The fleet already does without it. With guards, two moved voters of five would block each other.
		err = m.Hold(ctx, "readdress "+s.Host, func(ctx context.Context, o *control.Operator) error {
			switch in, err := m.Look(ctx); {
			case err != nil:
				return err
			case in.Open != nil:
				return advice.Errorf("nothing was changed: operation %s is open: wait until it has ended: %s",
					in.Open.ID, advice.Run("suffrage operations show %s", in.Open.ID))
			case in.View.Error != "" || slices.ContainsFunc(in.View.Members, serving):
				return fmt.Errorf("nothing was changed: the state of etcd changed while %s waited for the Lease: run the same command again", s.Host)
			}
			return move(ctx, o)
		})
	case !unchanged || v.Members[i].Host != s.Host:
		_, err = m.Down(ctx, membership.Downtime{Host: s.Host, By: actor.By, Reason: actor.Reason}, action.RestartDowntime,
			func(ctx context.Context, o *control.Operator, _ membership.Inputs, _ membership.Downtime) error {
				return move(ctx, o)
			})
	}
	if needed, ok := errors.AsType[*control.NeededError](err); ok {
		return action.Refuse(needed.Refusals, needed.At, "nothing was changed: the etcd of %s would have to stop, and the fleet cannot do without it now", s.Host)
	}
	if err != nil {
		return errors.Join(moveErr, err)
	}
	moved, err := fleet.Open(s.Path, progress) // with the new addresses
	if err != nil {
		return errors.Join(moveErr, err)
	}
	defer moved.Close()
	return errors.Join(moveErr, action.FinishMaintenance(ctx, moved, actor))
}

// viewForReaddress returns a view with an Error only if etcd may stop without the Lease and the guards: the
// quorum is lost, or the operator has confirmed that.
func viewForReaddress(ctx context.Context, read action.StateFunc, progress fleet.Progress, confirm func(string) error) (membership.View, error) {
	for confirmed := false; ; confirmed = true { // voters may come back while the operator types
		state, err := read(ctx)
		v := state.Inputs.View
		switch quorum := v.QuorumState(); {
		case err != nil, v.Error == "":
			return v, err
		case quorum == membership.QuorumServing:
			return v, fmt.Errorf("nothing was changed: etcd works, but %s\n  → Run the same command again", v.Error)
		case quorum == membership.QuorumLost, confirmed, len(v.Hosts) == 1:
			return v, nil
		}
		progress.Printf("%s", view.Wrap("This host cannot tell whether etcd works. If it is only cut off, repair its network first. "+
			"Go on only if the other voters are off, or have new addresses too.", ""))
		if err := confirm("the other voters are off or have moved"); err != nil {
			return v, err
		}
	}
}

// rewritePeerURLs stops this host's etcd, writes the new addresses into its datastore and starts it again,
// even after an error. With an operator it updates the member list. Without one there is no quorum, and
// it waits until all hosts have moved.
func rewritePeerURLs(ctx context.Context, f *fleet.Client, o *control.Operator) (err error) {
	s := f.Settings
	m, err := s.MemberConfig() // reads the new address
	if err == nil && o != nil {
		err = o.Journal.Check(ctx)
	}
	if err != nil {
		return err
	}
	unit := s.Distro().ServerUnit
	if err := services.Local().Run(ctx, host.JobStop, unit); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, services.Local().Run(context.WithoutCancel(ctx), host.JobStart, unit))
	}()
	own, others, err := member.ListedIn(m.DataDir)
	if err == nil && o != nil {
		err = updatePeerURL(ctx, f, o, own.ID, m.AdvertisePeer)
	}
	if err != nil {
		return err
	}
	var moved []member.Listed
	err = procedure.Wait(ctx, f.Progress, time.Hour, func(ctx context.Context) string {
		if o == nil {
			if why := describeSilentAgents(ctx, s, others); why != "" {
				return why
			}
		}
		roster, err := s.HostList().Load()
		if err == nil {
			moved, err = MovedMembers(s, append(slices.Clone(others), own), m, roster)
		}
		if err != nil {
			return err.Error()
		}
		return ""
	})
	if err != nil {
		return err
	}
	return member.Readdress(m.DataDir, moved)
}

// updatePeerURL sets a member's address in the member list, if the Lease is still held.
func updatePeerURL(ctx context.Context, f *fleet.Client, o *control.Operator, memberID, peerURL string) error {
	id, err := strconv.ParseUint(memberID, 16, 64)
	if err != nil {
		return err
	}
	if err := o.Journal.Check(ctx); err != nil {
		return err
	}
	_, err = f.KV.MemberUpdate(ctx, id, []string{peerURL})
	return err
}

// quorumTimeout is how long a moved voter waits for the other voters to start, and for the Lease.
const quorumTimeout = time.Minute

// commitPeerURL repeats this member's new address as a member update, once there is a quorum. At each start
// etcd replays the member updates in its log, so an earlier one would override the rewritten datastore.
func commitPeerURL(ctx context.Context, path string, progress fleet.Progress) error {
	f, err := fleet.Open(path, nil) // with the new addresses
	if err != nil {
		return err
	}
	defer f.Close()
	m, err := f.Settings.MemberConfig()
	if err != nil {
		return err
	}
	own, err := member.IdentityOf(m.DataDir)
	if err != nil {
		return err
	}
	defer progress.IfSlow(fmt.Sprintf("Waiting for a quorum at the new addresses (timeout %s)", quorumTimeout))()
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	return f.Explain(poll.Until(ctx, time.Second, func() error {
		return f.WithLease(ctx, "readdress "+f.Settings.Host, nil, func(ctx context.Context, o *control.Operator) error {
			ctx, cancel := f.Limit(ctx)
			defer cancel()
			return updatePeerURL(ctx, f, o, own.Member, m.AdvertisePeer)
		})
	}))
}

// RewriteDatastore writes the roster's addresses into a stopped datastore, in a fleet without a signed
// list. It returns the members that changed.
func RewriteDatastore(s settings.Settings) ([]member.Listed, error) {
	roster, err := s.HostList().Load()
	if err != nil {
		return nil, config.Invalid(err)
	}
	m, err := s.MemberConfig()
	if err != nil {
		return nil, config.Invalid(err)
	}
	own, others, err := member.ListedIn(m.DataDir)
	if errors.Is(err, member.ErrRuns) {
		return nil, advice.Errorf("nothing was changed: %w: %s", err, advice.Sudo("systemctl stop suffrage-member"))
	}
	if err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}
	moved, err := MovedMembers(s, append(others, own), m, roster)
	if err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}
	if err := member.Readdress(m.DataDir, moved); err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}
	return moved, nil
}

// describeSilentAgents names the other members whose agents do not answer, or returns "". An agent answers once its
// host has moved.
func describeSilentAgents(ctx context.Context, s settings.Settings, others []member.Listed) string {
	_, key, roster, err := settings.LoadHost(s.Path)
	if err != nil {
		return err.Error()
	}
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	silent := ""
	for _, o := range others {
		host := cmp.Or(strings.Join(HostsAt(o.PeerURLs, roster), ""), o.Name)
		ctx, cancel := rtt.WithTimeout(ctx, 3*time.Second, rtt.Connect+rtt.Request)
		if _, err := agents.Standing(ctx, host); err != nil {
			silent += " " + host
		}
		cancel()
	}
	if silent != "" {
		return "no answer from" + silent + ": if a host has a new address, run this command there too"
	}
	return ""
}

// MovedMembers returns the members whose peer address belongs to no host. Each gets the address of the host with its
// name, and keeps its port. It returns none if the settings put etcd on other addresses than the roster's.
func MovedMembers(s settings.Settings, listed []member.Listed, m member.Config, roster *identity.Roster) (moved []member.Listed, err error) {
	if len(HostsAt([]string{cmp.Or(m.AdvertisePeer, m.ListenPeer)}, roster)) == 0 {
		return nil, nil
	}
	for _, l := range listed {
		if len(l.PeerURLs) == 0 || len(HostsAt(l.PeerURLs, roster)) > 0 {
			continue
		}
		name := l.Name
		if name == m.Name {
			name = s.Host
		}
		u, wrong := url.Parse(l.PeerURLs[0])
		h, known := roster.ByName(name)
		switch {
		case wrong != nil || net.ParseIP(u.Hostname()) == nil: // a name may lead anywhere
			continue
		case !known:
			err = errors.Join(err, fmt.Errorf("member %s (%q) is listed at %s, and %s has neither that address nor a host of that name", l.ID, l.Name, l.PeerURLs[0], s.RosterFile()))
			continue
		}
		u.Host = net.JoinHostPort(h.Address.String(), u.Port())
		moved = append(moved, member.Listed{ID: l.ID, Name: l.Name, PeerURLs: []string{u.String()}})
	}
	return moved, err
}

// HostsAt returns the hosts of the roster that have the address of one of the URLs.
func HostsAt(urls []string, roster *identity.Roster) (hosts []string) {
	for _, text := range urls {
		if u, err := url.Parse(text); err == nil {
			if host := fleet.HostOf(roster)(u.Hostname()); host != "" {
				hosts = append(hosts, host)
			}
		}
	}
	return hosts
}
