package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// sharedWarnings say once for each shared signal that the hosts miss its limit. They add that no move would help only if
// that is so with both placements, for the votes and for the leader.
func (a *assessment) sharedWarnings() (out []Caution) {
	if len(a.shared) == 0 {
		return nil
	}
	l := cmp.Or(a.decideLeadership(), &Leadership{})
	isLeaderTold, faster := l.Move != nil || len(l.Refusals) > 0, a.findFasterLeader(a.voters)
	mayHelp := isLeaderTold || faster != "" || a.in.Open != nil || a.route != nil || a.bestRoute() != nil

	for i, s := range a.shared {
		if s == fitness.BackendCommit && slices.Contains(a.shared, fitness.WALFsync) { // it is the same disk
			continue
		}
		miss, others := a.describeSharedMiss(s)
		c := Caution{Code: LimitShared, Subject: string(s), Summary: miss}
		switch {
		case i == 0 && faster != "" && !isLeaderTold && a.in.Open == nil:
			c.Summary += ", but " + a.describeFasterLeader(faster)
			c.Next = advice.Textf("to move the leader: %s", advice.Run("suffrage lead %s", faster))
		case mayHelp:
		case len(others) > 0:
			c.Summary += ", and no move would help with that"
		default:
			c.Summary += ", so no move would help with that"
		}
		if c.Text = advice.From(c.Summary); c.Next != nil {
			c.Text = advice.Textf("%s; %s", c.Summary, c.Next)
		}
		out = append(out, c)
	}
	return out
}

// describeSharedMiss says which hosts miss the limit of a shared signal. It also returns the others.
func (a *assessment) describeSharedMiss(s fitness.Signal) (miss string, others []string) {
	if s != fitness.RTT {
		trouble := a.voterReadingsOverLimit(s)[0]
		others = only(a.names, func(h string) bool { return !a.sharesTrouble(h, trouble) })
	}

	who, trouble := "all hosts", "a slow "+subjectOf(s)
	switch s {
	case fitness.Memory:
		trouble = "too little memory for a voter"
	case fitness.Stability:
		trouble = "restarts or absences"
	case fitness.Stall:
		trouble = "too little CPU"
	}
	if len(others) > 0 {
		who += " except " + text.JoinNames(others)
	}
	return who + " have " + trouble, others
}

// describeFasterLeader says what a leader would gain that Suffrage does not choose by itself.
func (a *assessment) describeFasterLeader(leader string) string {
	saved := 1 - a.usualWriteTime(leader)/a.usualWriteTime(a.leader) // a share, because views have a write time of their own
	return fmt.Sprintf("%s would lead faster, and writes would take %s less time", leader, saved.Text("ratio"))
}

// acceptedShortfallNotes say once that voters miss the memory limit, and what would end that.
func (a *assessment) acceptedShortfallNotes() []Caution {
	if len(a.shortfalls) == 0 {
		return nil
	}
	hosts := each(a.shortfalls, func(r fitness.Reading) string { return r.Host })
	note := "memory is below the limit" + a.raisedQuotaClause(a.shortfalls[0]) + " but safe on " + strings.Join(hosts, ", ")
	if a.in.Open == nil && (a.route == nil || !a.endsShortfall(a.route.swaps[0])) {
		note += ", which is no reason to move a vote"
	}
	c := newCaution(MemoryAccepted, strings.Join(hosts, ","), note, "")
	c.Text = advice.From(note + "; for a wider margin, add memory or run less there")
	return []Caution{c}
}
