package event

import (
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
)

// addK3s adds a problem for each host whose K3s keeps crashing or would not start again. The agents report that, so it needs no quorum.
func (f *Findings) addK3s(in membership.Inputs) {
	if len(in.View.Hosts) == 0 {
		return
	}
	f.known = append(f.known, K3sCrashes, K3sWouldNotStart)

	var hosts []membership.Host
	for _, h := range in.View.Hosts {
		isInOperation := in.Open != nil && slices.Contains(in.Open.About(), h.Name)
		if !h.Reachable || isInOperation || in.DowntimeOf(h.Name) != nil {
			f.undecided = append(f.undecided, ID{K3sCrashes, h.Name}, ID{K3sWouldNotStart, h.Name})
			continue
		}
		hosts = append(hosts, h)
	}

	// Crashes come first, because their message has the reason of a failed start too.
	for _, h := range hosts {
		f.addCrashes(h, in.View)
	}
	for _, h := range hosts {
		f.addFailedStart(h, hosts)
	}
}

func (f *Findings) addCrashes(h membership.Host, view membership.View) {
	i := slices.IndexFunc(h.Facts.K3sProblems, func(p fitness.K3sProblem) bool { return p.Code == distro.K3sCrashing })
	if i < 0 {
		return
	}

	crash := h.Facts.K3sProblems[i]
	text, next := crash.Text, crash.Next
	if start := findFailedStart(h); start != nil {
		text, next = start.Text+". "+text, start.Next
	}

	// The owner hears either of the crashes or of their effect, whichever is due first. Only a lost quorum is always sent.
	n := newNotice(ID{K3sCrashes, h.Name}, "K3s keeps crashing on "+h.Name, text, next)
	if view.Role(h.Name) != "standby" {
		n.CoveredBy = []ID{{VoterGone, h.Name}, {QuorumLost, ""}, {StateUnreadable, ""}}
		f.cover(ID{VoterGone, h.Name}, n.ID)
		f.cover(ID{StateUnreadable, ""}, n.ID)
	}
	f.Problems = append(f.Problems, n)
}

// addFailedStart lets the hosts with the same fault share a message. One new token, for example, can break them all.
func (f *Findings) addFailedStart(h membership.Host, hosts []membership.Host) {
	start := findFailedStart(h)
	if start == nil {
		return
	}

	n := newNotice(ID{K3sWouldNotStart, h.Name}, "K3s would not start again on "+h.Name, start.Text, start.Next)
	n.CoveredBy = []ID{{K3sCrashes, h.Name}}

	var others []string
	for _, other := range hosts {
		theirs := findFailedStart(other)
		if other.Name != h.Name && theirs != nil && theirs.Code == start.Code {
			others = append(others, other.Name)
			n.CoveredBy = append(n.CoveredBy, ID{K3sWouldNotStart, other.Name})
		}
	}

	if others != nil {
		n.Text = advice.Textf("%s. The same holds for %s.", start.Text, strings.Join(others, ", "))
	}
	f.Problems = append(f.Problems, n)
}

// findFailedStart returns why a host's K3s would not start, or nil.
func findFailedStart(h membership.Host) *fitness.K3sProblem {
	for _, p := range h.Facts.K3sProblems {
		if p.FailsStart && p.Code != distro.K3sCrashing {
			return &p
		}
	}
	return nil
}

// cover notes that the message about one problem also tells of another, if the round has that one.
func (f *Findings) cover(covered ID, by ...ID) {
	for i := range f.Problems {
		if p := &f.Problems[i]; p.ID == covered {
			p.CoveredBy = append(p.CoveredBy, by...)
		}
	}
}

// repeatsK3sProblem reports whether a broken K3s is enough to earn a host this refusal.
func repeatsK3sProblem(code membership.Code) bool {
	return code == membership.StartWouldFail || code == membership.NotQualified || code == membership.VoterDown
}
