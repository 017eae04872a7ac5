package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"suffrage/internal/admission"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
)

// addressTime is how long an address has to be gone before a host follows its new one. A VPN may take as long to come
// up after a boot.
const addressTime = 2 * time.Minute

// lookTime is the time between two looks at this host's addresses.
const lookTime = 5 * time.Second

// errMoved ends the agent of a host that has a new address. It starts again there.
var errMoved = errors.New("this host has a new address: the agent ends, and starts again there")

// followAddress waits until this host's address has been gone for a while, tells the authority the new one, and then
// gives errMoved. A host with a vote does not move by itself: its owner is told. back: it returns nil as soon as the
// address is there.
func followAddress(ctx context.Context, s settings.Settings, key *identity.Key, log *slog.Logger, back bool) error {
	if s.Agent.Listen != "" {
		return nil // the owner has chosen
	}
	gone, said := time.Time{}, ""
	for {
		switch homeless := s.AddressLost(); {
		case !homeless && back:
			return nil
		case !homeless:
			gone = time.Time{}
		case gone.IsZero():
			gone = time.Now()
		case time.Since(gone) >= addressTime:
			err := moveStandby(ctx, s, key)
			if err == nil {
				return errMoved
			}
			if said != err.Error() {
				said = err.Error()
				log.Warn("this host's address is gone", "err", err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(lookTime):
		}
	}
}

// moveStandby moves a host without a vote to its new address.
func moveStandby(ctx context.Context, s settings.Settings, key *identity.Key) error {
	here, err := s.Standing()
	if err != nil {
		return err
	}
	if here.Datastore {
		return errors.New("it has a vote, so it does not move by itself: run here: sudo suffrage cluster readdress")
	}
	l, self, _ := s.ListEntry()
	if l != nil && l.Authority.Addr() == self.Address {
		return errors.New("it has the fleet's authority, so it does not move by itself: run here: sudo suffrage cluster readdress")
	}
	at, err := detectAddress(s, "")
	if err != nil {
		return err
	}
	if overlay(self.Address) && !overlay(at.address) {
		return fmt.Errorf("%s is Tailscale's, which is down; to give it up run here: sudo suffrage cluster readdress", self.Address)
	}
	return registerAddress(ctx, s, key, at.address, netip.AddrPort{})
}

// overlay reports whether Tailscale gives such addresses.
func overlay(a netip.Addr) bool {
	return netip.MustParsePrefix("100.64.0.0/10").Contains(a) || netip.MustParsePrefix("fd7a:115c:a1e0::/48").Contains(a)
}

// registerAddress has the fleet know this host at another address, and keeps the new list and certificate. authority is where
// the authority is now, if that has moved too.
func registerAddress(ctx context.Context, s settings.Settings, key *identity.Key, to netip.Addr, authority netip.AddrPort) error {
	l, self, ok := s.ListEntry()
	if !ok {
		return fmt.Errorf("the signed list does not have %s", s.Host)
	}
	self.Address = to
	var answer *admission.Answer
	var err error
	if _, there := os.Stat(filepath.Join(s.AuthorityDir(), "ca.key")); there == nil {
		answer, err = admission.MoveAuthority(s.AuthorityDir(), key, self, l)
	} else {
		n := admission.Newcomer{Key: key, Host: self, Authority: cmp.Or(authority, l.Authority)}
		answer, err = n.Move(ctx, s.HostList())
		if errors.Is(err, admission.ErrNoAnswer) {
			err = fmt.Errorf("the fleet's authority does not answer at %s: if its host has a new address too, name that with --authority", n.Authority)
		}
	}
	if err != nil {
		return err
	}
	list, err := s.HostList().Parse([]byte(answer.List))
	if err != nil {
		return err
	}
	certificate := filepath.Join(s.Dir, "host.crt")
	if link, err := filepath.EvalSymlinks(certificate); err == nil {
		certificate = link
	}
	return errors.Join(identity.ReplaceFile(certificate, []byte(answer.Certificate), 0o644), s.HostList().Write(list))
}
