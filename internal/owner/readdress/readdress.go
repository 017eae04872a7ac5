package readdress

import (
	"context"
	"fmt"
	"net/netip"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/host"
)

// Move is the action that gives this host its new address, in a fleet with a signed list. It opens its own
// clients, because it changes the addresses that they use.
type Move struct {
	// Config is the path of the settings.
	Config string
	// Address is detected if it is empty. Authority is needed if the CA's host has moved too.
	Address, Authority string
	Progress           fleet.Progress
}

const procedureName = "readdress"

// Prepare lists the steps. It wants a phrase if this host cannot tell whether etcd works, or if it takes the address
// of another host.
func (m *Move) Prepare(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, _ action.Commit[netip.Addr], err error) {
	r, err := m.inspectHost(ctx)
	if err == nil && r.voter == voterServes {
		err = r.useFleet(func(f *fleet.Client) error { return r.previewGuards(ctx, f) })
	}
	if err != nil {
		return p, nil, err
	}
	if r.holder != "" {
		p.Report = advice.Textf("%s\n  → If %s is gone for good, first run %s\n",
			view.Wrap(fmt.Sprintf("%s is the listed address of %s. Go on only if %[2]s has a new address too, and then run this command there.", r.to, r.holder), ""),
			r.holder, advice.Sudo("suffrage host replace %s", r.holder).On("a voter")).String()
		p.Phrase = r.holder + " has moved too"
	}
	if r.voter == quorumUnknown {
		p.Report += view.Wrap("This host cannot tell whether etcd works. If it is only cut off, repair its network first. "+
			"Go on only if the other voters are off, or have new addresses too.", "") + "\n"
		p.Phrase = "the other voters are off or have moved"
	}
	p.Report += r.firewallNote() + action.PauseNote(r.paused)
	p.Steps, err = action.ListSteps(ctx, r.s.Host, r.newProcedure())
	p.Digest = action.Digest(p.Phrase, p.Steps, r.here.Member, r.authority.String())
	return p, func() (netip.Addr, error) { return r.to, r.newProcedure().Run(ctx) }, err
}

// firewallNote is for a new address. This host cannot see whether the others have loaded Suffrage's firewall rules.
func (r *run) firewallNote() string {
	if r.from == r.to {
		return ""
	}
	return advice.Textf("If you use Suffrage's firewall rules, they may block the new address.\n"+
		"  → Load new ones on every host (docs/2-install/firewall.md#let-others-in):\n    %s\n",
		advice.Sudo("suffrage host firewall --allow %s", r.to)).String()
}

// run is a Move with what the host shows now.
type run struct {
	*Move
	s    settings.Settings
	here host.Standing
	// from is the address in the host list. After an interrupted run it may equal to.
	from, to  netip.Addr
	authority netip.AddrPort
	// holder is another host that the list has at the new address, or "".
	holder string
	voter  voterState
	// paused is the fleet's pause, if this host votes and can read it.
	paused *membership.Say
	// interrupted means that the journal has an earlier run. That has left stored.
	interrupted bool
	stored      stored
	// settled means that this voter serves at its address, and that nothing of a move is left to do.
	settled bool
}

// stored is what the journal keeps for a later run.
type stored struct {
	// Former are the addresses that this host had in the host list. It may still have them on an interface.
	Former []netip.Addr `json:"former,omitempty"`
	// FormerHolders are the members that had this voter's new peer URL, before the datastore was rewritten.
	FormerHolders []string `json:"former_holders,omitempty"`
}

// inspectHost finds the new address and the state of this host's voter. It refuses a move that cannot succeed.
func (m *Move) inspectHost(ctx context.Context) (*run, error) {
	s, err := settings.Load(m.Config)
	if err != nil {
		return nil, err
	}
	l, self, listed := s.ListEntry()
	if !listed {
		return nil, fmt.Errorf("the signed list does not have %s", s.Host)
	}
	r := &run{Move: m, s: s, from: self.Address, authority: l.Authority}
	if m.Authority != "" {
		a, err := identity.ParseAddress(m.Authority)
		if err != nil {
			return nil, config.Invalid(fmt.Errorf("--authority: %w", err))
		}
		r.authority = netip.AddrPortFrom(a, l.Authority.Port())
	}
	if r.here, err = s.Standing(); err != nil {
		return nil, err
	}
	entry, err := unfinished.Journal(s).Load(procedureName, &r.stored)
	if err != nil {
		return nil, err
	}
	r.interrupted, r.stored.Former = entry != nil, append(r.stored.Former, r.from)
	if s.Distro().Embedded {
		r.to, err = r.chooseK3sAddress(ctx)
	} else {
		r.to, err = r.chooseAddress()
	}
	if h, taken := l.Roster().ByAddress(r.to); taken && h.Name != s.Host {
		r.holder = h.Name
	}
	if err != nil || !r.here.Datastore {
		return r, err
	}
	return r, r.useFleet(func(f *fleet.Client) error { return r.inspectVoter(ctx, f) })
}

// chooseAddress returns the given address, or the listed one while this host has it, or else a detected one. It
// refuses an address that this host does not have.
func (r *run) chooseAddress() (netip.Addr, error) {
	if r.Address == "" && r.isOwnAddress(r.from) {
		return r.from, nil
	}
	at, err := machine.DetectAddress(r.s, r.Address)
	if err == nil && !settings.HasAddress(at.Address) {
		detect := &Move{Config: r.Config, Authority: r.Authority}
		err = config.Invalid(advice.Errorf("nothing was changed: %s does not have the address %s\n  → To see its addresses: %s\n  → To detect the new one: %s",
			r.s.Host, at.Address, advice.Run("ip address"), detect.resumeCommand()))
	}
	return at.Address, err
}

func (r *run) isOwnAddress(a netip.Addr) bool {
	return settings.HasAddress(a) && machine.RejectVirtualIP(r.s, a) == nil
}

// useFleet opens a client with the addresses that the host list has now.
func (r *run) useFleet(use func(*fleet.Client) error) error {
	f, err := fleet.Open(r.Config, r.Progress)
	if err != nil {
		return err
	}
	defer f.Close()
	return use(f)
}

// newProcedure returns the steps that this host needs.
func (r *run) newProcedure() procedure.Procedure {
	p := procedure.Procedure{Name: procedureName, Resume: r.resumeCommand(), Journal: unfinished.Journal(r.s), Data: &r.stored, Progress: r.Progress}
	addIf := func(needed bool, name, title string, do func(context.Context) error) {
		if needed {
			p.Steps = append(p.Steps, procedure.Step{Name: name, Title: title, Do: do, Always: true})
		}
	}
	votes, k3s := r.voter != noVoter, r.s.Distro().Embedded
	restarts := votes && r.voter != voterArrived
	list := fmt.Sprintf("list %s at %s", r.s.Host, r.to)
	restartServices, writeK3sSettings := r.restartServices, r.writeK3sSettings
	if restarts {
		restartServices, writeK3sSettings = r.startOnFailure(restartServices), r.startOnFailure(writeK3sSettings)
	}

	addIf(!restarts && !r.settled, "list", list, r.listAddress)
	addIf(restarts, "stop", list+", and stop "+r.serverUnit(), r.listAndStop)
	addIf(!r.settled, "services", "restart Suffrage's services", restartServices)
	addIf(restarts, "datastore", "write the voters' addresses into the datastore", r.startOnFailure(r.rewritePeerURLs))
	addIf(k3s, "k3s", "correct node-ip and server in Suffrage's settings for K3s", writeK3sSettings)
	addIf(restarts, "start", "start "+r.serverUnit(), r.startServer)
	addIf(votes && !r.settled, "member", "tell all members the new address", r.commitPeerURL)
	addIf(k3s, "node", "correct the address of the Node "+r.s.Host, r.correctNode)
	addIf(r.runsK3sAgent(), "k3s-agent", "restart "+r.s.K3s.AgentUnit+", and wait until it stays up", r.restartK3sAgent)
	addIf(votes, "serve", "wait until "+r.s.Host+" serves", r.waitUntilServing)
	addIf(!k3s && r.hasAdoptedNodeIP(), "node-ip", "correct node-ip in Suffrage's settings for K3s", r.writeAdoptedNodeIP)
	return p
}

func (m *Move) resumeCommand() advice.Command {
	c := unfinished.WithConfig(advice.Sudo("suffrage cluster readdress"), m.Config)
	if m.Address != "" {
		c = c.With("--address", m.Address)
	}
	if m.Authority != "" {
		c = c.With("--authority", m.Authority)
	}
	return c
}

// listAddress has the CA list this host at its new address. It is the first change, so its error is a refusal.
func (r *run) listAddress(ctx context.Context) error {
	if r.voter != noVoter && r.from == r.to && r.Authority == "" && hasCertificateFor(r.s, r.to) {
		return nil // a voter that an interrupted run has stopped must start again, even if the CA is away
	}
	key, err := identity.LoadKey(r.s.KeyFile())
	if err != nil {
		return procedure.Refuse(config.Invalid(err))
	}
	if err := registerAddress(ctx, r.s, key, r.to, r.authority, r.holder != ""); err != nil {
		return procedure.Refuse(fmt.Errorf("nothing was changed: %w", err))
	}
	return nil
}

// restartServices makes Suffrage's services listen at the new address.
func (r *run) restartServices(ctx context.Context) error {
	if err := services.Local().Run(ctx, host.JobRestart, services.Agent, services.Controller); err != nil {
		return err
	}
	if l, _, _ := r.s.ListEntry(); l == nil || l.Signer().Name != r.s.Host {
		return nil
	}
	if err := services.Local().Run(ctx, host.JobRestart, services.Authority); err != nil {
		return err
	}
	r.Progress.Printf("If other hosts have new addresses too, run on each: %s", advice.Sudo("suffrage cluster readdress --authority %s", r.to).There())
	return nil
}
