package authority

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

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
			return fmt.Errorf("%w: put its folder back, or restore it from a copy: sudo suffrage authority take", err)
		}
		return fmt.Errorf("%w: sudo systemctl start suffrage-authority; a fleet that was set up by hand has none", err)
	}
	if _, known := l.Roots[s.Host]; !known {
		return fmt.Errorf("%w: it runs on %s, so run the same command there; to allow it on every voter, run there: sudo suffrage authority copies", admission.ErrNoAuthority, l.Signer().Name)
	}
	root, err := LoadRootKey(s)
	if err != nil {
		return err
	}
	if err = admission.RemoteCommand(ctx, root, s.HostList(), name, w, into); errors.Is(err, admission.ErrNoAnswer) {
		return fmt.Errorf("%w\n  → If %s is gone for good: sudo suffrage host replace %[2]s", admission.NoAnswer(l), l.Signer().Name)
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
		return netip.AddrPort{}, fmt.Errorf("%.60q is no IP address: copy the line from 'sudo suffrage host invite' again", s)
	}
	return netip.AddrPortFrom(a, admission.DefaultPort), nil
}
