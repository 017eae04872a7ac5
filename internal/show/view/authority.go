package view

import (
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/rules/drastic"
	"suffrage/internal/service/admission"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

// leaveAdvice is the next step on a host that the fleet has removed.
var leaveAdvice = advice.Textf("the fleet has removed this host, and works without it; to clean up here: %s", advice.Sudo("suffrage leave"))

// SetAuthority adds the CA and its warnings. a is nil in a fleet without a signed list.
func (s *Status) SetAuthority(a *fleet.Authority) {
	s.Authority, s.state.Authority = a, a
	s.Quorum = quorumOf(s.state)
	for _, c := range authorityCautions(s.state, s.Quorum) {
		s.Decision.Warn(c.Code, c.Text.String())
	}
}

// authorityCautions say what is wrong with the CA and its copies.
func authorityCautions(l fleet.State, quorum quorum.Service) []membership.Caution {
	a := l.Authority
	if a == nil || a.Outdated {
		return nil
	}
	return slices.Concat(handoverCautions(*a, l.Inputs.View), copyCautions(*a, quorum, l.Inputs))
}

func newCaution(code membership.NoteCode, summary string, next advice.Text) membership.Caution {
	return membership.Caution{Code: code, Summary: summary, Next: next, Text: advice.Textf("%s; %s", summary, next)}
}

// handoverCautions tell of a CA that should have followed the votes, and has not yet.
func handoverCautions(a fleet.Authority, v membership.View) []membership.Caution {
	take := advice.Sudo("suffrage authority take")
	if a.Successor != "" && a.Successor != a.Host {
		return []membership.Caution{newCaution("ca-moving", fmt.Sprintf("the CA is moving from %s to %s", a.Host, a.Successor),
			advice.Textf("if that takes more than some minutes, run %s", take.On(a.Successor)))}
	}

	able := slices.DeleteFunc(slices.Clone(a.Holders), func(h string) bool {
		votes := v.Role(h) == "voter" || v.Role(h) == "leader"
		return !votes || a.Missing[h] != ""
	})
	_, isListed := v.HostNamed(a.Host)
	if !isListed || v.Role(a.Host) != "standby" || a.Chosen || len(v.Voters()) < 3 || len(able) == 0 {
		return nil
	}
	return []membership.Caution{newCaution("ca-without-vote", "the CA is on "+a.Host+", which has no vote",
		advice.Textf("to move it now, run %s", take.On(strings.Join(able, " or "))))}
}

// copyCautions leave out what only follows from a silent host, because the answer tells of that host.
func copyCautions(a fleet.Authority, quorum quorum.Service, in membership.Inputs) (out []membership.Caution) {
	if a.Replaced {
		return nil
	}
	warn := func(summary string, next advice.Text) { out = append(out, newCaution("ca-at-risk", summary, next)) }
	copies, replace := advice.Sudo("suffrage authority copies").On(a.Host), advice.Sudo("suffrage authority replace")

	usable := slices.DeleteFunc(slices.Clone(a.Holders), func(h string) bool { return a.Missing[h] != "" })
	inMaintenance := func(host string) bool { return in.DowntimeOf(host) != nil }
	ifGone := func(step advice.Text) advice.Text { return drastic.Filter(step, diagnosis.JudgeSilence(in, a.Host)) }
	switch {
	case inMaintenance(a.Host), !a.Alive && diagnosis.LacksQuorum(quorum):
	case !a.Alive && len(usable) > 0:
		replaceHost := advice.Sudo("suffrage host replace %s", a.Host).On(strings.Join(usable, " or "))
		if next := ifGone(advice.LosesHost.Stepf("if it is gone for good, run %s", replaceHost)); len(next) > 0 {
			warn("the CA's host "+a.Host+" does not answer", next)
		}
	case !a.Alive:
		next := ifGone(advice.LosesData.Stepf("if the CA is lost: %s", advice.Sudo("suffrage authority reset")))
		if len(next) == 0 {
			next = advice.Textf("bring %s back, or see docs/5-trouble/recovery.md", a.Host)
		}
		warn("the CA's host "+a.Host+" does not answer, and no copy is at hand", next)
	case !a.Answers && !(a.Chosen && a.Want == 0): // without copies it may be offline by choice
		warn("the CA does not run", advice.Textf("run %s", advice.Sudo("suffrage authority take").On(a.Host)))
	case len(a.Holders) < a.Want && !a.Retiring:
		warn(fmt.Sprintf("%d of %d other hosts have a copy of the CA", len(a.Holders), a.Want), advice.Textf("run %s", copies))
	}

	for _, h := range a.Holders {
		down := slices.ContainsFunc(quorum.Silent, func(x membership.Silence) bool { return x.Voter == h }) // it has a next step already
		holder, _ := in.View.HostNamed(h)
		isNoTimeToChoose := !holder.Reachable && (diagnosis.LacksQuorum(quorum) || in.Open != nil)
		if why := a.Missing[h]; why != "" && !inMaintenance(h) && !down && !isNoTimeToChoose {
			warn("the CA's copy on "+h+" is missing: "+why, advice.Textf("to choose other hosts, run %s", copies))
		}
	}

	switch {
	case len(a.Exposed) > 0:
		warn("the removed "+strings.Join(a.Exposed, ", ")+" can use old credentials until the CA is replaced", advice.Textf("run: %s", replace))
	case a.Retiring:
		warn("the replacement of the CA is not complete", advice.Textf("run: %s", replace))
	}
	return out
}

func (s Status) printAuthority(w io.Writer) {
	if a := s.Authority; a != nil && !a.Outdated {
		line := DescribeAuthority(a.Host, a.Holders)
		if len(a.Former) > 0 {
			line += "; former holders: " + strings.Join(a.Former, ", ")
		}
		fmt.Fprintln(w, wrapOn(w, line, ""))
	}
}

// DescribeAuthority says in one line where the CA and its copies are.
func DescribeAuthority(host string, holders []string) string {
	if len(holders) == 0 {
		return "CA on " + host + ", without a copy"
	}
	return "CA on " + host + ", with a copy on " + strings.Join(holders, ", ")
}

// PrintCopies writes the result of authority copies.
func PrintCopies(w io.Writer, c admission.Copied) {
	fmt.Fprintln(w, DescribeAuthority(c.Host, c.Holders))
	for _, host := range slices.Sorted(maps.Keys(c.Rootless)) {
		fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("%s cannot keep a copy or command the CA: %s; then run this command again", host, c.Rootless[host]), ""))
	}
	if len(c.Former) > 0 {
		fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("%s had a copy. To make old copies worthless: %s",
			strings.Join(c.Former, ", "), advice.Sudo("suffrage authority replace")), ""))
	}
}

// AuthorityAddress is the CA's address as a person types it.
func AuthorityAddress(at netip.AddrPort) string {
	if at.Port() == admission.DefaultPort {
		return at.Addr().String()
	}
	return at.String()
}

// AuthorityReset is the result of authority reset on one host.
type AuthorityReset struct {
	Host string `json:"host"`
	// Authority is the host of the new CA. Only there Line is set, which is for each of the Others.
	Authority string   `json:"authority"`
	Line      string   `json:"line,omitempty"`
	Others    []string `json:"others,omitempty"`
}

// Print writes what to do next.
func (r AuthorityReset) Print(w io.Writer) {
	fmt.Fprintf(w, "%s trusts the new CA on %s.\n", r.Host, r.Authority)
	if len(r.Others) > 0 {
		fmt.Fprintf(w, "%s\n\n  %s\n\n", wrapOn(w, "Type this on "+strings.Join(r.Others, ", ")+", one after the other:", ""), r.Line)
	}
	fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("When all hosts trust it, they renew their certificates by themselves. Replace each host that is gone for good, %s",
		advice.Sudo("suffrage host replace HOST").On(r.Authority)), ""))
}

// HostRemoved is the result of host remove.
type HostRemoved struct {
	Host    string `json:"host"`
	Founded bool   `json:"founded,omitempty"`
	// ShutOut is true if nothing works that the host got from Suffrage. Otherwise Why says why not.
	ShutOut bool   `json:"shut_out"`
	Why     string `json:"why,omitempty"`
	// Revoked is true if the host's certificates are revoked, so the CA was not replaced.
	Revoked bool `json:"revoked,omitempty"`
	// K3s is true if K3s runs the fleet's etcd.
	K3s bool `json:"-"`
	// Help has lines about what must be done before the CA can be replaced.
	Help string `json:"-"`
}

// Print says truly what the host can still do.
func (r HostRemoved) Print(w io.Writer) {
	left := "Its etcd certificate and any copy of the CA still work"
	if r.K3s {
		left = "Any copy of the CA still works, and perhaps a Kubernetes token"
	}
	switch {
	case r.Revoked && r.ShutOut:
		fmt.Fprintln(w, wrapOn(w, "The old "+r.Host+" is shut out. All that it got from Suffrage is revoked.", ""))
	case r.Revoked:
		fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("%s is off the host list, but its revocation is not confirmed: %s. The CA tries again by itself, and status warns until then.", r.Host, r.Why), ""))
	case r.ShutOut:
		fmt.Fprintln(w, wrapOn(w, "The old "+r.Host+" is shut out. The CA is new, so nothing that it got from Suffrage works.", ""))
	default:
		fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("%s is off the host list, and no agent accepts it. %s, because the CA was not replaced: %s", r.Host, left, r.Why), ""))
		fmt.Fprintf(w, "%s  → To finish: %s\n", r.Help, advice.Sudo("suffrage authority replace"))
	}
	if r.K3s {
		fmt.Fprintln(w, wrapOn(w, "K3s's own credentials on that host still work: docs/7-background/authority.md#what-a-thief-can-do", ""))
	}
}

// HostReplaced is the result of host replace.
type HostReplaced struct {
	HostRemoved
	Voters int `json:"voters"`
	// Next is the line for a new host. It is set if no standby could take the vote. Unmarked could, if they were eligible.
	Next     string   `json:"next,omitempty"`
	Unmarked []string `json:"unmarked,omitempty"`
}

// Print writes what is done, and what is left.
func (r HostReplaced) Print(w io.Writer) {
	if r.Next == "" {
		r.HostRemoved.Print(w)
		fmt.Fprintf(w, "The fleet has %s.\n", text.Count(r.Voters, "voter"))
		return
	}
	fmt.Fprintf(w, "%s is off the host list. No eligible standby can take its vote.\n", r.Host)
	if r.K3s {
		fmt.Fprintf(w, "Run '%s', and install the K3s agent on the new host.\n", advice.Run("kubectl delete node %s", r.Host))
	}
	fmt.Fprintf(w, "Type this on the new host within %d minutes:\n\n  %s\n\n", int(admission.InvitationTime.Minutes()), r.Next)
	if len(r.Unmarked) > 0 {
		fmt.Fprintf(w, "Or allow a standby the vote: %s\n", advice.Sudo("suffrage host eligible %s", r.Unmarked[0]))
	}
	fmt.Fprintf(w, "The old %s keeps some access until you finish here:\n  %s\n",
		r.Host, advice.Sudo("suffrage host replace %s", r.Host))
}
