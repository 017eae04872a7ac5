package membership

import (
	"fmt"
	"slices"

	"suffrage/fitness"
)

// findShared returns the signals of disk and memory whose limit a voter misses while all other hosts are
// about as bad. Slow links that all voters share are guardMany's.
func (a *assessment) findShared() []fitness.Signal {
	var shared []fitness.Signal
	for _, s := range fitness.HostSignals {
		troubled := only(each(a.voters, func(v string) *fitness.Reading { return a.reading(v, s) }), func(r *fitness.Reading) bool { return over(r, 0) })
		standsOut := func(t *fitness.Reading) bool {
			return a.endangers(t) || slices.ContainsFunc(a.names, func(h string) bool { return !a.sharesTrouble(h, t) })
		}
		if len(troubled) > 0 && len(a.names) > 1 && !slices.ContainsFunc(troubled, standsOut) {
			shared = append(shared, s)
		}
	}
	return shared
}

// sharesTrouble reports whether a host misses the limit of a voter's trouble too, in a tenth of its
// windows or more, and is not clearly better.
func (a *assessment) sharesTrouble(host string, trouble *fitness.Reading) bool {
	r := a.reading(host, trouble.Signal)
	rec := recordOf(r)
	switch {
	case rec.Windows == 0: // nobody knows; that matters if it may vote
		return !a.isVoter(host) && !a.hosts[host].Mark.IsEligible()
	case a.cures(trouble, host, nil):
		return false
	case trouble.Signal == fitness.Memory:
		return a.memoryAsVoter(host) < r.Limit.Voter
	}
	return (over(r, fitness.Whole) || rec.Over >= 2 && 10*rec.Over >= rec.Windows) && !clearlyBetter(expected(r), expected(trouble))
}

// onlyShared reports whether a voter has trouble, and all hosts share all of it.
func (a *assessment) onlyShared(voter string) bool {
	t := a.troubles[voter]
	return len(t) > 0 && !slices.ContainsFunc(t, func(r fitness.Reading) bool { return !slices.Contains(a.shared, r.Signal) })
}

// sharedWarnings say once for each shared signal that moving a vote would not help.
func (a *assessment) sharedWarnings() []string {
	return each(a.shared, func(s fitness.Signal) string {
		return fmt.Sprintf(sharedPrefix+"the limit for %s (%s) as voters, so no move would help with that", s, a.reading(a.voters[0], s).Limit.Voter.Text(s.Unit()))
	})
}
