package authority

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/admission"
)

// Call sends a request to the CA, on this host or another one, and decodes the answer.
func Call(ctx context.Context, path string, progress fleet.Progress, name string, w admission.OwnerRequest, into any) error {
	s, err := settings.Load(path)
	if err != nil {
		return err
	}
	defer progress.IfSlow("Waiting for the authority; it asks all hosts first")()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute) // on slow links the CA needs minutes to revoke all tokens
	defer cancel()
	l, err := s.HostList().LoadList()
	if err != nil || l.Signer().Name == s.Host {
		if err = admission.Command(ctx, s.AuthorityDir(), name, w, into); !errors.Is(err, admission.ErrNoAuthority) {
			return err
		}
		if l != nil && !RunsHere(s, l) {
			return advice.Errorf("%w: put its folder back, or restore it from a copy: %s", err, advice.Sudo("suffrage authority take"))
		}
		return advice.Errorf("%w: %s; a fleet that was set up by hand has none", err, advice.Sudo("systemctl start suffrage-authority"))
	}
	if _, known := l.Roots[s.Host]; !known {
		return advice.Errorf("%w: it runs on %s, so run the same command there; to allow it on every voter, run there: %s",
			admission.ErrNoAuthority, l.Signer().Name, advice.Sudo("suffrage authority copies").There())
	}
	root, err := LoadRootKey(s)
	if err != nil {
		return err
	}
	if err = admission.RemoteCommand(ctx, root, s.HostList(), name, w, into); errors.Is(err, admission.ErrNoAnswer) {
		return advice.Errorf("%w\n  → If %s is gone for good: %s",
			admission.NoAnswer(l), l.Signer().Name, advice.Sudo("suffrage host replace %s", l.Signer().Name))
	}
	return err
}

// ParseAddress reads the CA's address as the operator types it. The port is optional.
func ParseAddress(s string) (netip.AddrPort, error) {
	if a, err := netip.ParseAddrPort(s); err == nil {
		return a, nil
	}
	a, err := netip.ParseAddr(s)
	if err != nil {
		return netip.AddrPort{}, advice.Errorf("%.60q is no IP address: copy the line from '%s' again", s, advice.Sudo("suffrage host invite"))
	}
	return netip.AddrPortFrom(a, admission.DefaultPort), nil
}
