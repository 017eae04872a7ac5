package main

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strings"

	"suffrage/internal/fleet"
	"suffrage/internal/identity"
	"suffrage/internal/member"
	"suffrage/internal/settings"
	"suffrage/membership"
)

// checkDatastoreOwner refuses to start on a datastore that belongs to the member of another host: a
// copied SD card, or a copied virtual machine. Two processes with one identity can
// vote twice in a term, and then acknowledged writes are lost.
//
// Where the datastore lists members at addresses that no host has, it says what to do.
func checkDatastoreOwner(s settings.Settings, m member.Config, log *slog.Logger) error {
	listed, others, err := member.ListedIn(m.DataDir)
	if err != nil {
		return nil // etcd has its own words for such a datastore
	}
	roster, err := s.HostList().Load()
	if err != nil {
		return nil // a member needs no roster
	}
	if owner := ownerOf(s, listed, m.Name, roster); owner != "" && owner != s.Host {
		return &exitError{exitFenced, fmt.Errorf("%s: this is host %s, and the datastore in %s is the member of host %s (%s at %s). "+
			"It does not start, because two processes with one identity can lose acknowledged writes. "+
			"If it is a copy, move it aside: sudo mv %s %s.of-%s. If this machine replaces %s: docs/recovery.md#a-copied-or-moved-host",
			membership.IdentityMismatch, s.Host, m.DataDir, owner, listed.ID, strings.Join(listed.PeerURLs, ","), m.DataDir, m.DataDir, owner, owner)}
	}
	every := "on every host: sudo systemctl stop suffrage-member; sudo -u suffrage suffrage cluster readdress; sudo systemctl start suffrage-member"
	if _, _, signed := s.ListEntry(); signed {
		every = "on every host: sudo suffrage cluster readdress"
	}
	all := append(others, listed)
	moved, err := movedMembers(s, all, m, roster)
	switch at := slices.IndexFunc(moved, func(l member.Listed) bool { return l.ID == listed.ID }); {
	case err != nil:
		log.Warn("this member may find no quorum: the roster does not know all members", "err", err)
	case len(all)-len(moved) < membership.Quorum(len(all)):
		log.Warn("this member may find no quorum: its datastore lists members at addresses that no host has", "members", len(moved),
			"next", every)
	case at >= 0:
		log.Warn("the other members look for this one at its old address", "address", strings.Join(listed.PeerURLs, ","),
			"next", fmt.Sprintf("etcdctl member update %s --peer-urls=%s", listed.ID, moved[at].PeerURLs[0]))
	}
	return nil
}

// ownerOf is the host that a member belongs to: the one at its peer address, or else
// the one with its name. It is empty where the roster has neither. All addresses change
// with the subnet, so an address that no host has proves nothing.
func ownerOf(s settings.Settings, l member.Listed, name string, roster *identity.Roster) string {
	at := hostsAt(l.PeerURLs, roster)
	switch {
	case slices.Contains(at, s.Host):
		return s.Host
	case len(at) > 0:
		return at[0]
	case l.Name == name:
		return s.Host
	}
	h, _ := roster.ByName(l.Name)
	return h.Name
}

// hostsAt are the hosts of the roster that have one of the addresses.
func hostsAt(urls []string, roster *identity.Roster) (hosts []string) {
	for _, text := range urls {
		if u, err := url.Parse(text); err == nil {
			if host := fleet.HostOf(roster)(u.Hostname()); host != "" {
				hosts = append(hosts, host)
			}
		}
	}
	return hosts
}

// movedMembers are the members that are listed at an address which no host has, with the one
// that the roster gives the host of their name. Its port stays. There are none where etcd
// uses other addresses than the roster's by its settings.
func movedMembers(s settings.Settings, listed []member.Listed, m member.Config, roster *identity.Roster) (moved []member.Listed, err error) {
	if len(hostsAt([]string{cmp.Or(m.AdvertisePeer, m.ListenPeer)}, roster)) == 0 {
		return nil, nil
	}
	for _, l := range listed {
		if len(l.PeerURLs) == 0 || len(hostsAt(l.PeerURLs, roster)) > 0 {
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
