package readdress

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
)

// RewriteDatastore writes the roster's addresses into a stopped datastore, in a fleet without a signed
// list. It returns the members that changed. A dry run writes nothing.
func RewriteDatastore(s settings.Settings, dryRun bool) ([]member.Listed, error) {
	roster, err := s.HostList().Load()
	if err != nil {
		return nil, config.Invalid(err)
	}
	m, err := s.MemberConfig()
	if err != nil {
		return nil, config.Invalid(err)
	}
	own, others, err := member.ListedIn(m.DataDir)
	if errors.Is(err, member.ErrRuns) {
		return nil, advice.Errorf("nothing was changed: %w: %s", err, advice.Sudo("systemctl stop suffrage-member"))
	}
	if err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}
	moved, err := MovedMembers(s, append(others, own), m, roster)
	if err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}
	if dryRun {
		return moved, nil
	}
	if err := member.Readdress(m.DataDir, moved); err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}
	return moved, nil
}

// MovedMembers returns the members whose peer address belongs to no host. Each gets the address of the host with its
// name, and keeps its port. It returns none if the settings put etcd on other addresses than the roster's.
func MovedMembers(s settings.Settings, listed []member.Listed, m member.Config, roster *identity.Roster) (moved []member.Listed, err error) {
	if len(HostsAt([]string{cmp.Or(m.AdvertisePeer, m.ListenPeer)}, roster)) == 0 {
		return nil, nil
	}
	for _, l := range listed {
		if len(l.PeerURLs) == 0 || len(HostsAt(l.PeerURLs, roster)) > 0 {
			continue
		}
		name := l.Name
		if name == m.Name {
			name = s.Host
		}
		u, wrong := url.Parse(l.PeerURLs[0])
		h, known := roster.ByName(name)
		switch {
		case wrong != nil || net.ParseIP(u.Hostname()) == nil: // a name may lead anywhere
			continue
		case !known:
			err = errors.Join(err, fmt.Errorf("member %s (%q) is listed at %s, and %s has neither that address nor a host of that name", l.ID, l.Name, l.PeerURLs[0], s.RosterFile()))
			continue
		}
		u.Host = net.JoinHostPort(h.Address.String(), u.Port())
		moved = append(moved, member.Listed{ID: l.ID, Name: l.Name, PeerURLs: []string{u.String()}})
	}
	return moved, err
}

// HostsAt returns the hosts of the roster that have the address of one of the URLs.
func HostsAt(urls []string, roster *identity.Roster) (hosts []string) {
	for _, text := range urls {
		if u, err := url.Parse(text); err == nil {
			if host := fleet.HostOf(roster)(u.Hostname()); host != "" {
				hosts = append(hosts, host)
			}
		}
	}
	return hosts
}
