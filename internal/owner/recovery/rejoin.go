package recovery

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet"
	"suffrage/internal/host/services"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
	"suffrage/membership/host"
)

// Rejoin is a join for a host of a fleet that was restored elsewhere. First it moves the old datastore and keys aside,
// and points K3s at the new fleet. It continues an interrupted run. It needs no client and no state.
type Rejoin struct {
	install.Options
	// Authority is the address of the new fleet's CA. Code is its invitation, which is never stored.
	Authority, Code string
}

// Rejoined is the result of a Rejoin, with a summary for people.
type Rejoined = install.Outcome[view.JoinResult]

// Prepare needs no confirmation once this host has left its old fleet.
func (a *Rejoin) Prepare(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (action.Preview, action.Commit[Rejoined], error) {
	var result Rejoined
	p, steps, err := a.plan(ctx, &result)
	if err != nil {
		return p, nil, err
	}

	p.Steps, err = action.ListSteps(ctx, p.Steps.Host, steps)
	p.Digest = action.Digest(p.Phrase, p.Steps)
	return p, func() (Rejoined, error) {
		err := steps.Run(ctx)
		return result, err
	}, err
}

// plan makes all checks, and returns the steps. They fill result.
func (a *Rejoin) plan(ctx context.Context, result *Rejoined) (p action.Preview, steps procedure.Procedure, err error) {
	code, err := admission.ParseCode(a.Code)
	if err != nil {
		return p, steps, config.Invalid(err)
	}
	at, err := authority.ParseAddress(a.Authority)
	if err != nil {
		return p, steps, config.Invalid(err)
	}
	m, err := openLocalHost(a.Options)
	if err == nil {
		err = cmp.Or(unfinished.CheckNoRestore(m.s), unfinished.CheckNoMove(m.s), checkEntryPointRestores(ctx))
	}
	if err != nil {
		return p, steps, err
	}
	leaves, err := m.mustMoveAside(ctx, at.Addr(), code)
	if err != nil {
		return p, steps, fmt.Errorf("nothing was changed: %w", err)
	}
	if leaves {
		if err := m.checkRejoin(ctx, at, code); err != nil {
			return p, steps, fmt.Errorf("nothing was changed: %w", err)
		}
		p.Report = m.s.Host + " leaves its old fleet. Its datastore and keys are moved aside, and kept.\n"
		p.Report += "If the new fleet has replaced the old one, this host then keeps old voters off.\n"
		p.Phrase = "the old fleet of " + m.s.Host + " is gone"
	}
	p.Steps.Host = m.s.Host
	return p, a.newProcedure(&m, at.Addr(), leaves, result), nil
}

// newProcedure returns the steps under the name of a plain join, because that command can finish them too.
func (a *Rejoin) newProcedure(m *localHost, first netip.Addr, leaves bool, result *Rejoined) procedure.Procedure {
	p := procedure.Procedure{
		Name: install.JoinName, Resume: a.AddFlags(advice.Sudo("suffrage join %s CODE --aside", a.Authority)),
		Journal: unfinished.Journal(m.s), Progress: a.Progress,
	}
	add := func(name, title string, do func(context.Context) error) {
		p.Steps = append(p.Steps, procedure.Step{Name: name, Title: title, Do: do, Always: true})
	}
	if leaves {
		add("aside", "stop the old services, and move their files aside", func(ctx context.Context) error { return m.leaveLostFleet(ctx, first) })
	}
	if m.s.Distro().Embedded && !m.runsK3sAgent() {
		add("k3s", "start K3s", m.startK3s)
	} else if m.s.Distro().Embedded {
		add("k3s-agent", "wait for the K3s agent", m.waitForK3sAgent)
	}
	add("join", "join the new fleet", func(ctx context.Context) (err error) {
		result.Result, result.Summary, err = install.Join(ctx, a.Options, a.Authority, a.Code)
		return err
	})
	add("virtual-ip", "", m.restartVirtualIP)
	return p
}

// mustMoveAside reports whether this host has anything of another fleet or cluster. first is the new fleet's host.
func (m *localHost) mustMoveAside(ctx context.Context, first netip.Addr, code admission.Code) (bool, error) {
	if err := m.findLeftK3s(ctx); err != nil {
		return false, err
	}
	isInOtherFleet := m.isInOtherFleet(code) // also while the move is half done: the host list goes last
	if m.s.Distro().Embedded {
		return m.mustMoveK3sAside(ctx, first, isInOtherFleet)
	}
	if !isInOtherFleet {
		return false, nil
	}
	return true, m.checkNoQuorum(ctx)
}

// isInOtherFleet reports whether this host has the host list of another fleet than the one that made the code.
func (m *localHost) isInOtherFleet(code admission.Code) bool {
	from := m.s.HostList()
	if !durable.Exists(from.Path()) {
		return false
	}
	ca, err := identity.LoadCertificate(from.Authority)
	if err != nil {
		return true
	}
	key, err := identity.FingerprintOf(ca.PublicKey)
	return err != nil || !code.MatchesFleet(key)
}

// checkRejoin refuses unless the new fleet would let this host in, and K3s can join it.
func (m *localHost) checkRejoin(ctx context.Context, at netip.AddrPort, code admission.Code) error {
	if !m.runsK3sAgent() { // a standby starts no etcd
		if err := m.checkK3sDatastore(ctx); err != nil {
			return err
		}
	}
	key, err := identity.GenerateKey()
	if err != nil {
		return err
	}
	switch fleet, err := (admission.Newcomer{Key: key, Authority: at}).Fleet(ctx); {
	case err != nil:
		return fmt.Errorf("the fleet at %s: %w: is the address right, and does suffrage-authority run there?", at, err)
	case !code.MatchesFleet(fleet):
		return fmt.Errorf("the fleet at %s did not make this code: copy the line again", at)
	}
	if err := install.CheckInvitation(ctx, m.s, at, code); err != nil {
		return err
	}
	if m.s.Distro().Embedded {
		u, server, err := m.k3sUnitAndJoinURL(ctx, at.Addr())
		if err != nil {
			return err
		}
		given, err := u.Settings(m.s.K3s.ConfigDir)
		if err != nil {
			return err
		}
		if old := given.Last("server"); old.From == k3sconfig.CommandLine && old.Value != server {
			return advice.Errorf("%s joins at %.80s: change its --server to %s, and run: %s",
				u.Name, old.Value, server, advice.Sudo("systemctl daemon-reload"))
		}
	}
	return cmp.Or(m.checkEndpoints(at.Addr()), machine.CheckLinks(m.s))
}

// k3sUnitAndJoinURL returns the unit of K3s's present role, and the URL of the server at an address.
func (m *localHost) k3sUnitAndJoinURL(ctx context.Context, at netip.Addr) (u k3sconfig.Unit, server string, err error) {
	name := m.serverUnit()
	if m.runsK3sAgent() {
		name = m.k3sAgentUnit()
	}
	if u, err = m.finder.Unit(ctx, name); err != nil {
		return u, "", err
	}
	k, err := localk3s.Read(u, k3sconfig.AgentRole)
	if err != nil {
		return u, "", err
	}
	return u, "https://" + net.JoinHostPort(at.String(), k.Port), nil
}

// leaveLostFleet stops the old fleet's services, and moves its files aside. K3s keeps its role, and will join the new
// fleet's first host.
func (m *localHost) leaveLostFleet(ctx context.Context, first netip.Addr) error {
	defer m.progress.IfSlow("Stopping the services of the old fleet")()
	if err := m.stopServices(ctx); err != nil {
		return err
	}
	if err := m.passProofOn(ctx, first); err != nil {
		return err
	}
	if !m.s.Distro().Embedded {
		return m.moveFleetAside(false)
	}
	u, server, err := m.k3sUnitAndJoinURL(ctx, first)
	if err != nil {
		return err
	}
	agent := u.Name != m.serverUnit()
	k3s := k3sconfig.Home{Config: m.s.K3s.ConfigDir, Server: func(context.Context) (k3sconfig.Unit, error) { return u, nil }}
	given, err := u.Settings(m.s.K3s.ConfigDir)
	if err != nil {
		return err
	}
	k3s.Address = given.Last("node-ip").Value // an interrupted run may have written it
	if roster, err := m.s.HostList().Load(); err == nil {
		self, _ := roster.ByName(m.s.Host)
		k3s.Address = self.Address.String()
	}
	if err := k3s.PointAt(ctx, server, agent); err != nil {
		return err
	}
	if agent {
		m.oldAgentPID = u.PID
		if err := services.Local().Run(ctx, host.JobQueueRestart, services.K3sAgent(u.Name)); err != nil {
			return err
		}
	}
	return m.moveFleetAside(agent)
}

// waitForK3sAgent waits until K3s's agent runs again, because a join asks it for its cluster. The restart is only queued,
// so the old process may still be there.
func (m *localHost) waitForK3sAgent(ctx context.Context) error {
	unit := m.k3sAgentUnit()
	return procedure.Wait(ctx, m.progress, 5*time.Minute, func(ctx context.Context) string {
		u, err := m.finder.Unit(ctx, unit)
		if err == nil && u.PID != m.oldAgentPID {
			if k, err := m.finder.Find(ctx); err != nil || k != nil { // the join reports the error
				return ""
			}
		}
		return fmt.Sprintf("the K3s agent does not run on %s yet (%s says more)", m.s.Host, advice.Run("journalctl -u %s", unit))
	})
}
