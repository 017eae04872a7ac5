package readdress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/standby"
	"suffrage/internal/host/tailnet"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/admission"
)

// MoveStandby moves a host without a vote to its new address.
func MoveStandby(ctx context.Context, s settings.Settings, key *identity.Key) error {
	here, err := s.Standing()
	if err != nil {
		return err
	}
	if here.Datastore {
		return advice.Errorf("it has a vote, so it does not move by itself: run here: %s", advice.Sudo("suffrage cluster readdress"))
	}
	l, self, _ := s.ListEntry()
	if l != nil && l.Authority.Addr() == self.Address {
		return advice.Errorf("it has the fleet's authority, so it does not move by itself: run here: %s",
			advice.Sudo("suffrage cluster readdress"))
	}
	at, err := machine.DetectAddress(s, "")
	if err != nil {
		return err
	}
	if tailnet.IsAddress(self.Address) && !tailnet.IsAddress(at.Address) {
		return advice.Errorf("%s is Tailscale's, which is down; to give it up run here: %s",
			self.Address, advice.Sudo("suffrage cluster readdress"))
	}
	return registerAddress(ctx, s, key, at.Address, netip.AddrPort{}, false)
}

// registerAddress has the CA list this host at a new address, and saves the new list and certificate. caAddress is
// set if the CA may have moved too. With trade the address may be one that another host has left.
func registerAddress(ctx context.Context, s settings.Settings, key *identity.Key, to netip.Addr, caAddress netip.AddrPort, trade bool) error {
	l, self, ok := s.ListEntry()
	if !ok {
		return fmt.Errorf("the signed list does not have %s", s.Host)
	}
	self.Address = to
	var answer *admission.Answer
	var err error
	if authority.RunsHere(s, l) {
		answer, err = admission.MoveAuthority(s.AuthorityDir(), key, self, l, trade)
	} else {
		n := admission.Newcomer{Key: key, Host: self, Authority: cmp.Or(caAddress, l.Authority), Trade: trade}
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
	if err := durable.WriteFile(certificateFile(s), []byte(answer.Certificate), 0o644); err != nil {
		return err
	}
	return s.HostList().Write(list)
}

// hasCertificateFor reports whether this host's certificate names an address.
func hasCertificateFor(s settings.Settings, a netip.Addr) bool {
	certificate, err := identity.LoadCertificate(certificateFile(s))
	return err == nil && certificate.VerifyHostname(a.String()) == nil
}

// certificateFile returns where root writes this host's certificate. It follows no other link than
// Suffrage's own, because the services' user may own the directory.
func certificateFile(s settings.Settings) string {
	file, kept := filepath.Join(s.Dir, "host.crt"), filepath.Join(standby.Kept(s.Data), "host.crt")
	if to, _ := os.Readlink(file); to == kept {
		return kept
	}
	return file
}
