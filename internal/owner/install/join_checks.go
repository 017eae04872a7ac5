package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/admission"
)

// checkMayJoin is checkNoOtherFleet, except for a host that missed a replacement of its fleet's CA. That host does not
// know the CA that made the code, but the CA still lists the host's key.
func (e *Installer) checkMayJoin(ctx context.Context, at netip.AddrPort, code admission.Code) error {
	refusal := e.checkNoOtherFleet(code.MatchesFleet)
	if refusal == nil {
		return nil
	}
	key, keyErr := identity.LoadKey(e.Settings.KeyFile())
	list, listErr := e.Settings.HostList().LoadList()
	if keyErr != nil || listErr != nil {
		return refusal
	}
	self, _ := list.Roster().ByName(e.Settings.Host)
	if self.Fingerprint != key.Fingerprint() {
		return refusal
	}
	switch listed, err := (admission.Newcomer{Key: key, Host: self, Authority: at}).IsListed(ctx, code); {
	case err != nil:
		return e.explainRefusal(err, at)
	case !listed:
		return refusal
	}
	if e.Settings.Distro().OwnMember { // its etcd would need a restart, and the others may not trust the new CA yet
		if has, err := datafence.HasDatastore(e.Settings.Member.DataDir); err != nil {
			return err
		} else if has {
			return advice.Errorf("nothing was changed: %s has an etcd member, and does not know the fleet's new CA\n"+
				"  → After 'authority reset': type its line here\n"+
				"  → If this host was set back to an old image: switch it off, and run %s",
				e.Settings.Host, advice.Sudo("suffrage host replace %s", e.Settings.Host).On("a voter"))
		}
	}
	e.Progress.Printf("The fleet has replaced its CA, and still lists %s. It gets new certificates.", e.Settings.Host)
	return nil
}

// CheckInvitation refuses if the fleet would not accept this code, this program or this host's clock. It changes nothing.
func CheckInvitation(ctx context.Context, s settings.Settings, at netip.AddrPort, code admission.Code) error {
	key, err := identity.GenerateKey() // the host gets its own only when it joins
	if err != nil {
		return err
	}

	n := newNewcomer(at)
	n.Key, n.Host = key, identity.RosterHost{Name: "newcomer", Address: at.Addr()} // the CA looks at neither
	if err := n.Check(ctx, code); err != nil {
		return (&Installer{Settings: s}).explainRefusal(err, at)
	}
	return nil
}

// checkNoOtherFleet refuses a host with files of another fleet or cluster.
func (e *Installer) checkNoOtherFleet(fits func(identity.Fingerprint) bool) error {
	from := e.Settings.HostList()
	if _, err := os.Stat(from.List); err == nil {
		ca, err := identity.LoadCertificate(from.Authority)
		if err != nil {
			return err
		}
		if f, err := identity.FingerprintOf(ca.PublicKey); err != nil || !fits(f) {
			return advice.Errorf("%s is already in another fleet. To take it out, run here: %s\n  → If that fleet is lost, add --aside to this line",
				e.Settings.Host, advice.Sudo("suffrage leave"))
		}
		return nil
	}
	if _, err := os.Stat(from.Roster); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s has the host list of a fleet already, %s: if it left that fleet, move the file away, then run the same command again", e.Settings.Host, from.Roster)
	}
	if e.Settings.Distro().Embedded { // interrupted before it had the list
		return nil
	}
	standing, err := e.Settings.Standing()
	if err != nil {
		return err
	}
	if !standing.Clean() {
		return advice.Errorf("%s has files of another cluster in %s: if nobody needs them, run '%s' or move them aside, then run the same command again",
			e.Settings.Host, e.Settings.Data, advice.Sudo("suffrage standby remove"))
	}
	return nil
}

// explainRefusal adds what to do next to the reason why a host is not let in.
func (e *Installer) explainRefusal(err error, at netip.AddrPort) error {
	again := fmt.Sprintf("on a voter run '%s', then type here the line that it prints", advice.Sudo("suffrage host invite").There())
	if r, ok := errors.AsType[*admission.Refused](err); ok {
		switch r.Reason {
		case admission.WrongCode, admission.LateCode, admission.UsedCode:
			return fmt.Errorf("%s is not let in: %s: %s", e.Settings.Host, r.Text, again)
		}
		return fmt.Errorf("%s is not let in: %s", e.Settings.Host, r.Text)
	}
	if _, ok := errors.AsType[*admission.OtherKeyError](err); ok {
		return advice.Errorf("%s: %w\n  → Compare the address with the line that you got\n  → A new CA ends all invitations. If the fleet has one, run %s",
			at, err, advice.Sudo("suffrage host invite").On("a voter"))
	}
	if errors.Is(err, admission.ErrNoAnswer) {
		return advice.Errorf("%s: %w: is the address right, does suffrage-authority run there, and is port %d open between the hosts?\n"+
			"  → The CA may have moved to another host. For a line with its address, run %s",
			at, err, at.Port(), advice.Sudo("suffrage host invite").On("a voter"))
	}
	return fmt.Errorf("%s: the fleet's authority did not answer: %w: run the same command again", at, err)
}
