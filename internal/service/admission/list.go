package admission

import (
	"fmt"
	"maps"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
)

// addHost adds a host to a list, and to the first voters while those are too few. It changes nothing if the
// host is listed exactly like this. It fails if its name, address or key is taken.
func addHost(l *identity.List, h identity.RosterHost) (changed bool, err error) {
	for _, o := range l.Hosts {
		switch {
		case o == h:
			return false, nil
		case o.Fingerprint == h.Fingerprint:
			return false, advice.Errorf("this host is in the fleet already, as %s at %s: to give it another name or address, first take it out: %s",
				o.Name, o.AddrPort(), advice.Sudo("suffrage host remove %s", o.Name).There())
		case o.Name == h.Name:
			return false, advice.Errorf("the fleet has a host %s already, at %s: choose another name with --name; "+
				"if that host is gone or was reinstalled, run %s; then run the same command again",
				o.Name, o.Address, advice.Sudo("suffrage host replace %s", o.Name).On("a voter"))
		case o.Address == h.Address:
			return false, advice.Errorf("the address %s belongs to host %s: choose another one with --address; "+
				"if that host is gone or was reinstalled, run %s; then run the same command again",
				o.Address, o.Name, advice.Sudo("suffrage host replace %s", o.Name).On("a voter"))
		}
	}
	if len(l.Hosts) >= identity.MaxHosts {
		return false, fmt.Errorf("the fleet has %d hosts, and no more are possible", len(l.Hosts))
	}
	noteNewHost(l, h)
	l.Hosts = append(slices.Clone(l.Hosts), h)
	l.Removed = slices.DeleteFunc(slices.Clone(l.Removed), func(f identity.Fingerprint) bool { return f == h.Fingerprint })
	if len(l.First) < l.Voters {
		l.First = append(slices.Clone(l.First), h.Name)
	}
	return true, nil
}

// removeHost removes a host from a list, with its root key and its copy, and notes its key as removed. It
// refuses the CA's own host. founded means that the first cluster exists, so no other host becomes a first
// voter in its place.
func removeHost(l *identity.List, name string, founded bool) error {
	i := slices.IndexFunc(l.Hosts, func(h identity.RosterHost) bool { return h.Name == name })
	switch {
	case i < 0:
		return advice.Errorf("the fleet has no host %s: %s", name, advice.Sudo("suffrage host list"))
	case l.Hosts[i].Address == l.Authority.Addr():
		return fmt.Errorf("%s has the fleet's certificate authority (CA), so it cannot be taken out: %s", name, HowToMove(l))
	}
	l.Removed = append(slices.Clone(l.Removed), l.Hosts[i].Fingerprint)
	l.Removed = l.Removed[max(0, len(l.Removed)-identity.MaxHosts):]
	l.Hosts = slices.Delete(slices.Clone(l.Hosts), i, i+1)
	l.Roots = maps.Clone(l.Roots)
	delete(l.Roots, name)
	if l.Copies != nil {
		setHolders(l, slices.DeleteFunc(l.Holders(), func(n string) bool { return n == name }))
	}
	if founded {
		l.Voters, l.First = 0, nil
	} else {
		l.First = slices.DeleteFunc(slices.Clone(l.First), func(n string) bool { return n == name })
	}
	return nil
}

// markRetiring notes in the list that a CA must be replaced. host is the removed host that is the reason,
// or empty. It reports false if the list says so already.
func markRetiring(l *identity.List, ca identity.Fingerprint, host string) (changed bool) {
	r := identity.Retiring{CA: ca, Host: host}
	if slices.Contains(l.Retiring, r) {
		return false
	}
	l.Retiring = append(slices.Clone(l.Retiring[max(0, len(l.Retiring)-identity.MaxHosts):]), r)
	return true
}
