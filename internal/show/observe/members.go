package observe

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"suffrage/internal/base/text"
	"suffrage/internal/rules/drastic"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

const localOnlyAdvice = "run this on its own host; or add the host's address to its --listen-client-urls and --advertise-client-urls"

// clarify tells members with the same name apart. It says why those that advertise localhost were not reached, and gives those
// that have never started their address, because they have no name.
func clarify(ob etcd.Observation) etcd.Observation {
	for i := range ob.Members {
		m := &ob.Members[i]
		m.Host = aliasOf(*m, ob.Members) // a label prefers the host to the name
		localOnly := ob.Reached[m.ID] == "" && isLocalOnly(*m)
		if localOnly {
			m.Error = "it advertises " + strings.Join(m.ClientURLs, ", ") + " to clients, which leads to it only on its own host"
		}
		if !m.Started() {
			m.Error = fmt.Sprintf("it was added with the address %s, but has never started", text.Line(strings.Join(m.PeerURLs, ", ")))
		}

		for j := range ob.Troubles {
			t := &ob.Troubles[j]
			if t.Member != m.ID {
				continue
			}

			t.Subject = m.Label()
			if localOnly {
				t.What, t.Next = m.Error, localOnlyAdvice
			}
			if !m.Started() {
				trouble := drastic.Trouble{Lasts: true, HasGentlerCause: ob.Error != ""} // a removal needs a quorum
				t.What, t.Next = m.Error, drastic.Filter(adviseOnUnstarted(*m, ob.Members), trouble).String()
			}
		}
	}
	return ob
}

// aliasOf returns "" if only this member has its name. etcd's default name is "default".
func aliasOf(m membership.Member, all []membership.Member) string {
	shares := func(key func(membership.Member) string) bool {
		return slices.ContainsFunc(all, func(o membership.Member) bool { return o.ID != m.ID && key(o) == key(m) })
	}
	switch {
	case m.Name == "" || !shares(func(o membership.Member) string { return o.Name }):
		return ""
	case peerHost(m) == "" || shares(peerHost):
		return m.ID
	}
	return peerHost(m)
}

func peerHost(m membership.Member) string {
	if len(m.PeerURLs) == 0 {
		return ""
	}
	return hostOf(m.PeerURLs[0])
}

func hostOf(rawURL string) string {
	u, err := url.Parse(rawURL)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// addressOf returns the host and the port of a URL, as text that is safe to print.
func addressOf(rawURL string) string {
	u, err := url.Parse(rawURL)
	if err != nil {
		return ""
	}
	return text.Line(u.Host)
}

// isLocalOnly reports whether a member has a host of its own, and tells clients only "this host", as k0s does.
func isLocalOnly(m membership.Member) bool {
	return len(m.ClientURLs) > 0 && !isThisHost(peerHost(m)) &&
		!slices.ContainsFunc(m.ClientURLs, func(u string) bool { return !isThisHost(hostOf(u)) })
}

// isThisHost reports whether a name means the machine on which it is used.
func isThisHost(host string) bool {
	a, _ := netip.ParseAddr(host)
	return host == "localhost" || host == "127.0.0.1" || a == netip.IPv6Loopback() || a.IsUnspecified()
}
