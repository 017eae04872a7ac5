package observe

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"suffrage/membership"
	"suffrage/membership/etcd"
)

const localOnlyAdvice = "run this on its own host; or add the host's address to its --listen-client-urls and --advertise-client-urls"

// clarify tells members with the same name apart, and says why those that advertise localhost were not reached.
func clarify(ob etcd.Observation) etcd.Observation {
	for i := range ob.Members {
		m := &ob.Members[i]
		m.Host = aliasOf(*m, ob.Members) // a label prefers the host to the name
		localOnly := ob.Reached[m.ID] == "" && isLocalOnly(*m)
		if localOnly {
			m.Error = "it advertises " + strings.Join(m.ClientURLs, ", ") + " to clients, which leads to it only on its own host"
		}
		for j := range ob.Troubles {
			if t := &ob.Troubles[j]; t.Member == m.ID {
				if t.Subject = m.Label(); localOnly {
					t.What, t.Next = m.Error, localOnlyAdvice
				}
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
