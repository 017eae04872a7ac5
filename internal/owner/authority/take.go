package authority

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/agent"
)

// ChooseCopies has the CA on this host give copies to these hosts. Without names it chooses two, or none.
func ChooseCopies(ctx context.Context, path string, progress fleet.Progress, holders []string, none bool) (c admission.Copied, err error) {
	s, l, err := machine.LoadListAsRoot(path, advice.Sudo("suffrage authority copies"))
	if err != nil {
		return c, err
	}
	if l.Signer().Name != s.Host {
		return c, fmt.Errorf("nothing was changed: the CA runs on %s, so run the same command there", l.Signer().Name)
	}
	if _, err := EnsureRootKey(s); err != nil {
		return c, err
	}
	if err := RenewPermissions(ctx, s, s.AuthorityDir()); err != nil {
		return c, err
	}
	err = Call(ctx, path, progress, "copies", admission.OwnerRequest{Holders: holders, None: none}, &c)
	return c, err
}

// Take moves the CA to this host, from its copy. It continues an interrupted takeover.
func Take(ctx context.Context, path string, progress fleet.Progress) (*identity.List, error) {
	return takeAuthority(ctx, path, progress, false)
}

// TakeIfSuccessor is Take for a host that the CA has named as its successor. It refuses on any other.
func TakeIfSuccessor(ctx context.Context, path string, progress fleet.Progress) (*identity.List, error) {
	return takeAuthority(ctx, path, progress, true)
}

func takeAuthority(ctx context.Context, path string, progress fleet.Progress, ifSuccessor bool) (*identity.List, error) {
	s, l, err := machine.LoadListAsRoot(path, advice.Sudo("suffrage authority take"))
	if err == nil && ifSuccessor && l.Successor() != s.Host {
		err = fmt.Errorf("nothing was changed: %w", admission.ErrNotSuccessor)
	}
	if err == nil && !unfinished.IsMoveDecided(s) { // a decided move may need the CA to finish
		err = unfinished.CheckNoMove(s)
	}
	if err != nil {
		return nil, err
	}
	if RunsHere(s, l) && !ifSuccessor { // another host may have taken the CA while this one was off
		if l, err = refreshList(ctx, s, l, progress); err != nil {
			return nil, err
		}
	}
	// The agent starts a handover, and its list may be old or forged. So that never touches a CA that works here.
	if !RunsHere(s, l) && !(ifSuccessor && admission.Active(s.AuthorityDir())) {
		if l, err = takeOver(ctx, s, l, progress, ifSuccessor); err != nil {
			return nil, err
		}
	}
	if err := Start(ctx); err != nil {
		return nil, err
	}
	return l, WaitReady(ctx, s, progress)
}

// refreshList asks all agents for a newer host list, and returns the newest.
func refreshList(ctx context.Context, s settings.Settings, l *identity.List, progress fleet.Progress) (*identity.List, error) {
	key, err := identity.LoadKey(s.KeyFile())
	if err != nil {
		return nil, err
	}
	agents := agent.NewClient(key, l.Roster)
	defer agents.Close()
	defer progress.IfSlow("Asking all hosts for the newest host list")()
	if l, err = admission.NewestList(ctx, s.HostList(), agents.List); errors.Is(err, identity.ErrUnknownSigner) {
		return nil, advice.Errorf("nothing was changed: the fleet has a newer CA than %s knows: %w\n  → Run %s\n  → Then type here the line that it prints",
			s.Host, err, advice.Sudo("suffrage host invite").On("a voter"))
	}
	return l, err
}

// takeOver makes this host the CA, from its sealed copy. It returns the new host list, and does not start the
// service.
func takeOver(ctx context.Context, s settings.Settings, l *identity.List, progress fleet.Progress, ifSuccessor bool) (*identity.List, error) {
	if l.Copies == nil || l.Copies.Sealed[s.Host] == nil {
		return nil, fmt.Errorf("nothing was changed: %w", ExplainNoCopy(s.Host, l))
	}
	root, err := LoadRootKey(s)
	if err != nil {
		return nil, err
	}
	defer progress.IfSlow("Asking all hosts and etcd for the newest host list")()
	if err := Stop(ctx); err != nil { // a former CA idles here
		return nil, err
	}
	dir := s.AuthorityDir()
	t := admission.Takeover{Options: Options(s, dir, slog.New(slog.DiscardHandler)), Host: s.Host, Root: root, Fleet: s.HostList(),
		IfSuccessor: ifSuccessor, Unpacked: func() error { return RenewPermissions(ctx, s, dir) }}
	if l, err = t.Take(ctx); err != nil {
		return nil, fmt.Errorf("%s has not taken the CA over: %w", s.Host, err)
	}
	if !ifSuccessor { // this host's agent may be down
		_, err = s.HostList().Accept(l.Text())
	}
	return l, err
}

// ExplainNoCopy says where the CA can be taken over instead.
func ExplainNoCopy(host string, l *identity.List) error {
	if holders := slices.DeleteFunc(l.Holders(), func(h string) bool { return h == host }); len(holders) > 0 {
		return advice.Errorf("%s has no copy of the CA\n  → Run %s",
			host, advice.Sudo("suffrage authority take").On(strings.Join(holders, " or ")))
	}
	return advice.Errorf("no host has a copy of the CA\n  → If %s still has it, run there: %s\n  → If it is lost, make a new one: %s",
		l.Signer().Name, advice.Sudo("suffrage authority copies").There(), advice.Sudo("suffrage authority reset"))
}
