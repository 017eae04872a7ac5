package address

import (
	"net/netip"
	"strings"
	"time"
)

// Shown is who has the address, for people.
type Shown struct {
	IP []netip.Addr `json:"ip"`
	// Host has it. Empty: no host does.
	Host string `json:"host"`
	// Since is when that host took it.
	Since time.Time `json:"since,omitzero"`
	// Silent: that host has not renewed it for some seconds, and another one may take it soon.
	Silent bool `json:"silent,omitempty"`
}

// Looker finds out who has the address, for people. The holder's record changes from one look to the next, or
// it has a heartbeat. So the clocks of two hosts are not compared.
type Looker struct {
	revision int64
	changed  time.Time // the first look at this revision
	last     time.Time // the newest look
	renewed  bool      // the revision was another one not long before changed
}

// Look takes the record as it is now. known is false until a second look can tell.
func (l *Looker) Look(seen Seen, now time.Time) (s Shown, known bool) {
	r := seen.Record.Challenged()
	if l.last.IsZero() || seen.Revision != l.revision {
		l.renewed = !l.last.IsZero() && now.Sub(l.last) < r.Wait.Std()
		l.revision, l.changed = seen.Revision, now
	}
	if seen.Record.Quiet() {
		if l.renewed = !seen.Silent; l.renewed {
			l.changed = now
		}
	}
	l.last = now
	s.IP = r.Addresses
	if r.Gone || r.Host == "" || now.Sub(l.changed) >= r.Wait.Std() {
		return s, true
	}
	s.Host, s.Since = r.Host, r.Since
	return s, l.renewed
}

// String is "virtual IP 192.168.50.10: on h2".
func (s Shown) String() string {
	var all []string
	for _, a := range s.IP {
		all = append(all, a.String())
	}
	what := "virtual IP " + strings.Join(all, ", ")
	if s.Host == "" {
		return "no host has the " + what
	}
	if s.Silent {
		return what + ": " + s.Host + " had it and is silent"
	}
	return what + ": on " + s.Host
}
