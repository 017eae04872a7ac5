package authority

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"syscall"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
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
	for began := time.Now(); ; {
		mayBeStarting, err := sendRequest(ctx, s, name, w, into)
		if !mayBeStarting || time.Since(began) >= startTime || !poll.Sleep(ctx, startTime/10) {
			return err
		}
	}
}

// startTime is how long Call waits for a CA that does not listen. After a swap the CA moves by itself, and the host
// list names its new host a moment before the service runs there.
const startTime = 5 * time.Second

// sendRequest tries once. mayBeStarting is true if the CA's host is up, and the request has not reached the service.
func sendRequest(ctx context.Context, s settings.Settings, name string, w admission.OwnerRequest, into any) (mayBeStarting bool, err error) {
	l, err := s.HostList().LoadList()
	if err != nil || l.Signer().Name == s.Host {
		switch err = admission.Command(ctx, s.AuthorityDir(), name, w, into); {
		case !errors.Is(err, admission.ErrNoAuthority):
			return false, err
		case admission.Active(s.AuthorityDir()):
			return true, advice.Errorf("%w: %s", err, advice.Sudo("systemctl start suffrage-authority"))
		case l != nil:
			return true, advice.Errorf("%w: put its folder back, or restore it from a copy: %s", err, advice.Sudo("suffrage authority take"))
		}
		return false, fmt.Errorf("%w, and %s has no signed host list: run the same command on a voter; a fleet that was set up by hand has no authority", err, s.Host)
	}
	if _, known := l.Roots[s.Host]; !known {
		return false, advice.Errorf("%w: it runs on %s, so run the same command there; to allow it on every voter, run there: %s",
			admission.ErrNoAuthority, l.Signer().Name, advice.Sudo("suffrage authority copies").There())
	}
	root, err := LoadRootKey(s)
	if err != nil {
		return false, err
	}
	if err = admission.RemoteCommand(ctx, root, s.HostList(), name, w, into); errors.Is(err, admission.ErrNoAnswer) {
		if replaced := fleet.CheckNotSurvivor(s, l.Roster(), l.Signer().Name); replaced != nil {
			return false, replaced
		}
		hostIsUp := errors.Is(err, syscall.ECONNREFUSED)
		next := advice.Textf("  → If %s is gone for good: %s", l.Signer().Name, advice.Sudo("suffrage host replace %s", l.Signer().Name))
		if hostIsUp && s.Distro().Embedded { // its K3s may vote again, and then host replace refuses
			next = advice.Textf("%s\n%s", adviseLostCA(s.Host, l), next)
		}
		return hostIsUp, advice.Errorf("%w\n%s", admission.NoAnswer(l), next)
	}
	return false, err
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
