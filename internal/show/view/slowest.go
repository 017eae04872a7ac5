package view

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/text"
	"suffrage/membership"
)

// OwnFigure is a figure that says something about one host, and not about its peers.
type OwnFigure struct {
	Host   string
	Signal fitness.Signal
	// Known is false until a window is full.
	Known  bool
	Figure fitness.Figure
	// Peer is the other end of a round trip.
	Peer string
	// Blamed is true if the signal makes the host unfit.
	Blamed bool

	limit fitness.Figure // for a candidate
}

// OwnFigures returns the figure of a signal for each host, by name.
//
// A slow host slows every link that it has. So a host's round trip is the worst one to the voters,
// without those whose fastest link is clearly slower than its own. If that leaves no voter, the
// standbys count instead. A link that makes the host unfit always counts.
func OwnFigures(in membership.Inputs, d membership.Decision, sig fitness.Signal) map[string]OwnFigure {
	all, fastest, votes := map[string][]OwnFigure{}, map[string]fitness.Figure{}, map[string]bool{}
	add := func(host, peer string, r fitness.Reading) {
		all[host] = append(all[host], OwnFigure{Known: true, Figure: r.Figure, Peer: peer, limit: r.Limit.Candidate})
		if least, seen := fastest[host]; !seen || r.Figure < least {
			fastest[host] = r.Figure
		}
	}
	for _, r := range in.Readings {
		if r.Signal == sig && r.Count == fitness.WindowSize {
			if add(r.Host, r.Peer, r); r.Peer != "" {
				add(r.Peer, r.Host, r)
			}
		}
	}
	for _, m := range in.View.Voters() {
		votes[m.Host] = true
	}
	out := map[string]OwnFigure{}
	for _, h := range in.View.Hosts {
		var blamed []string // peers, or "" for a signal of the host alone
		for _, r := range VerdictOf(d, h.Name).Reasons {
			if r.Signal == sig && r.Band == fitness.Over {
				blamed = append(blamed, r.Peer)
			}
		}
		rank := func(f OwnFigure) int {
			switch {
			case slices.Contains(blamed, f.Peer):
				return 3
			case isClearlySlower(fastest[f.Peer], fastest[h.Name]):
				return 0
			case votes[f.Peer]:
				return 2
			}
			return 1
		}
		var own OwnFigure
		if figures := all[h.Name]; len(figures) > 0 {
			own = slices.MaxFunc(figures, func(a, b OwnFigure) int {
				return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Figure, b.Figure))
			})
		}
		own.Host, own.Signal, own.Blamed = h.Name, sig, len(blamed) > 0
		out[h.Name] = own
	}
	return out
}

// isClearlySlower reports whether a time is more than twice another, and more than noise apart from it.
func isClearlySlower(a, b fitness.Figure) bool { return a > 2*b && a-b > 0.005 }

// notableRoundTrip is the round trip from which a host is called slow, even if the limits allow it.
const notableRoundTrip fitness.Figure = 0.02

// Slowest names the hosts whose links, disks or CPUs are clearly slower than those of all others.
type Slowest struct {
	// Hosts are sorted. There are none if no host stands out.
	Hosts []string

	worst  OwnFigure
	others fitness.Figure // the worst of the other hosts
}

// FindSlowest compares the hosts that answer. If several signals stand out, it takes the one that
// is nearest to its limit, or furthest past it.
func FindSlowest(in membership.Inputs, d membership.Decision) (slowest Slowest) {
	for _, sig := range []fitness.Signal{fitness.RTT, fitness.WALFsync, fitness.BackendCommit, fitness.Stall} {
		var all []OwnFigure
		figures := OwnFigures(in, d, sig)
		for _, h := range in.View.Hosts {
			if h.Reachable && figures[h.Name].Known {
				all = append(all, figures[h.Name])
			}
		}
		s := splitAtGap(all)
		if s.Hosts != nil && (slowest.Hosts == nil || s.worst.Figure/s.worst.limit > slowest.worst.Figure/slowest.worst.limit) {
			slowest = s
		}
	}
	return slowest
}

// splitAtGap returns the hosts above the highest clear gap between figures, if they are slow enough to matter.
func splitAtGap(all []OwnFigure) Slowest {
	slices.SortFunc(all, func(a, b OwnFigure) int { return cmp.Compare(b.Figure, a.Figure) })
	var hosts []string
	for i, f := range all {
		if i == len(all)-1 || f.Figure < f.limit && (f.Signal != fitness.RTT || f.Figure < notableRoundTrip) {
			break
		}
		if hosts = append(hosts, f.Host); isClearlySlower(f.Figure, all[i+1].Figure) {
			slices.Sort(hosts)
			return Slowest{Hosts: hosts, worst: all[0], others: all[i+1].Figure}
		}
	}
	return Slowest{}
}

// Comparison is "its round trips take up to 231 ms, the others' 4.73 ms".
func (s Slowest) Comparison() string {
	whose := "its"
	if len(s.Hosts) > 1 {
		whose = "their"
	}
	if s.worst.Figure == fitness.Inf {
		return fmt.Sprintf("%s %s get no answer in time", whose, timedThings[s.worst.Signal])
	}
	return fmt.Sprintf("%s %s take up to %s, the others' %s", whose, timedThings[s.worst.Signal], s.worst.Figure.Text("s"), s.others.Text("s"))
}

// String is the comparison with the hosts' names.
func (s Slowest) String() string { return HostsAre(s.Hosts, "slowest") + ": " + s.Comparison() }

var timedThings = map[fitness.Signal]string{
	fitness.RTT: "round trips", fitness.WALFsync: "disk syncs", fitness.BackendCommit: "disk commits", fitness.Stall: "stalls",
}

// ListHosts is "h1, h2 and h3".
func ListHosts(hosts []string) string { return text.JoinNames(hosts) }

// HostsAre is "h3 is slow" or "h1 and h2 are slow".
func HostsAre(hosts []string, what string) string {
	if len(hosts) == 1 {
		return hosts[0] + " is " + what
	}
	return ListHosts(hosts) + " are " + what
}
