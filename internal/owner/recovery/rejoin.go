package recovery

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/host/services"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
	"suffrage/membership/host"
)

// Rejoin is install.Join for a host of a fleet that was restored elsewhere. First it moves the old datastore and keys
// aside, and points K3s at the new fleet. It continues an interrupted run.
func Rejoin(ctx context.Context, o install.Options, address, invitation string, confirm func(phrase string) error) (*view.JoinResult, string, error) {
	code, err := admission.ParseCode(invitation)
	if err != nil {
		return nil, "", config.Invalid(err)
	}
	at, err := authority.ParseAddress(address)
	if err != nil {
		return nil, "", config.Invalid(err)
	}
	m, err := openLocalHost(o)
	if err == nil {
		err = cmp.Or(unfinished.CheckNoRestore(m.s), unfinished.CheckNoMove(m.s), checkEntryPointRestores(ctx))
	}
	if err != nil {
		return nil, "", err
	}
	if !m.hasConfig && machine.Exists(m.s.K3s.Datastore()) {
		return nil, "", fmt.Errorf("nothing was changed: this host was in no fleet, so --aside cannot move K3s's data\n  → If they are of the old cluster: stop K3s, move %s aside, and start it with the new --server\n  → Then leave --aside out", filepath.Dir(m.s.K3s.Datastore()))
	}
	if m.isInOtherFleet(code) { // also while the move is half done: the host list goes last
		if err := m.checkRejoin(ctx, at, code); err != nil {
			return nil, "", fmt.Errorf("nothing was changed: %w", err)
		}
		o.Progress.Printf("%s leaves its old fleet. Its datastore and keys are moved aside, and kept.", m.s.Host)
		if err := confirm("the old fleet of " + m.s.Host + " is gone"); err != nil {
			return nil, "", err
		}
		if err := m.leaveLostFleet(ctx, at.Addr()); err != nil {
			return nil, "", fmt.Errorf("%w; to continue, run the same command again", err)
		}
	}
	if m.s.Distro().Embedded && host.Fenced(m.s.Data) == nil {
		if err := m.startK3s(ctx); err != nil {
			return nil, "", err
		}
	}
	result, summary, err := install.Join(ctx, o, address, invitation)
	if err == nil {
		err = m.restartVirtualIP(ctx)
	}
	return result, summary, err
}

// isInOtherFleet reports whether this host has the host list of another fleet than the one that made the code.
func (m *localHost) isInOtherFleet(code admission.Code) bool {
	from := m.s.HostList()
	if !machine.Exists(from.Path()) {
		return false
	}
	ca, err := identity.LoadCertificate(from.Authority)
	if err != nil {
		return true
	}
	key, err := identity.FingerprintOf(ca.PublicKey)
	return err != nil || !code.Fits(key)
}

// checkRejoin refuses unless the new fleet answers, and this host is no part of a quorum.
func (m *localHost) checkRejoin(ctx context.Context, at netip.AddrPort, code admission.Code) error {
	key, err := identity.GenerateKey()
	if err != nil {
		return err
	}
	switch fleet, err := (admission.Newcomer{Key: key, Authority: at}).Fleet(ctx); {
	case err != nil:
		return fmt.Errorf("the fleet at %s: %w: is the address right, and does suffrage-authority run there?", at, err)
	case !code.Fits(fleet):
		return fmt.Errorf("the fleet at %s did not make this code: copy the line again", at)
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
		if old := given.Last("server"); old.From == host.CommandLine && old.Value != server {
			return fmt.Errorf("%s joins at %.80s: change its --server to %s, and run: sudo systemctl daemon-reload", u.Name, old.Value, server)
		}
	}
	return cmp.Or(m.checkEndpoints(at.Addr()), machine.CheckLinks(m.s), m.checkNoQuorum(ctx))
}

// k3sUnitAndJoinURL returns the unit of K3s's present role, and the URL of the server at an address.
func (m *localHost) k3sUnitAndJoinURL(ctx context.Context, at netip.Addr) (u host.K3sUnit, server string, err error) {
	name := m.serverUnit()
	if host.Fenced(m.s.Data) != nil {
		name = m.k3sAgentUnit()
	}
	if u, err = m.finder.Unit(ctx, name); err != nil {
		return u, "", err
	}
	k, err := localk3s.Read(u, host.K3sAgent)
	if err != nil {
		return u, "", err
	}
	return u, "https://" + net.JoinHostPort(at.String(), k.Port), nil
}

// leaveLostFleet stops the old fleet's services, and moves its files aside. K3s keeps its role, and will join the new
// fleet's first host.
func (m *localHost) leaveLostFleet(ctx context.Context, first netip.Addr) error {
	defer m.progress.IfSlow("Stopping the services of the old fleet")()
	if err := m.stopServices(ctx, m.serverUnit()); err != nil {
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
	k3s := host.K3s{Config: m.s.K3s.ConfigDir, Server: func(context.Context) (host.K3sUnit, error) { return u, nil }}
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
		if err := services.Local().Run(ctx, host.JobQueueRestart, u.Name); err != nil {
			return err
		}
	}
	return m.moveFleetAside(agent)
}
