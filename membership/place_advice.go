package membership

import (
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// moreCandidatesAdvice tells the owner how to get so many more candidates for a place. It offers a host that is
// marked ineligible only beside a new one, because the owner had a reason for that mark.
func (a *assessment) moreCandidatesAdvice(place vacancy, missing int) advice.Text {
	if allow := a.allowAdvice(a.unmarkedStandbys(), place, missing); allow != nil {
		return allow
	}
	if len(a.unmarkedStandbys()) > 0 {
		return advice.Textf("prepare a host that has no mark; to see what each lacks: %s", advice.Run("suffrage qualify"))
	}
	ineligible := only(a.names, func(h string) bool { return !a.listed[h] && !a.mayBecomeEligible(h) })
	if allow := a.allowAdvice(ineligible, place, missing); allow != nil {
		return advice.Textf("%s; or %s", addHostAdvice, allow)
	}
	return addHostAdvice
}

// unmarkedStandbys returns the hosts that have neither a member nor a mark, sorted.
func (a *assessment) unmarkedStandbys() []string {
	return only(a.names, func(h string) bool { return !a.listed[h] && !a.hosts[h].Mark.IsManaged() })
}

// allowAdvice returns the step that marks the best of these standbys, at most so many. It returns nil if each of
// them lacks more than samples.
func (a *assessment) allowAdvice(standbys []string, place vacancy, most int) advice.Text {
	var ready []standing
	var measuring []string
	for _, host := range standbys {
		if standing, r := a.judgeCandidate(host, place); r == nil {
			ready = append(ready, standing)
		} else if r.Code.AboutWindows() {
			measuring = append(measuring, host)
		}
	}
	slices.SortFunc(ready, a.newRanking(ready).compare)
	hosts := append(each(ready, func(s standing) string { return s.Host }), measuring...)
	if hosts = hosts[:min(len(hosts), most)]; len(hosts) == 0 {
		return nil
	}
	return advice.Textf("allow %s to vote: %s", text.JoinNames(hosts), advice.Run("suffrage host eligible %s", hosts))
}

// addHostAdvice is the next step if no host of the fleet can take a vote.
var addHostAdvice = advice.Textf("add a host: %s", advice.Sudo("suffrage host invite"))
