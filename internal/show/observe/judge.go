package observe

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/localetcd"
	"suffrage/internal/rules/cause"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// report judges what was seen at the start, at the end and in between.
func report(o Options, first, last etcd.Observation, run measurement, data *membership.Data) Report {
	r := Report{Version: ReportVersion, At: last.At, For: fitness.Duration(o.For), ClusterID: last.ClusterID, Error: last.Error,
		Members: []Member{}, Alarms: append([]membership.Alarm{}, last.Alarms...), Troubles: append([]etcd.Trouble{}, last.Troubles...)}
	if last.DowngradeTold {
		r.Downgrade = &last.Downgrade
	}
	o.K3s = o.K3s || isEmbedded(last.Members)
	r.k3s = o.K3s
	r.Troubles = slices.DeleteFunc(r.Troubles, func(t etcd.Trouble) bool { // told of the member
		return slices.ContainsFunc(last.Members, func(m membership.Member) bool { return slices.Contains(m.ClientURLs, t.Subject) })
	})
	r.Troubles, r.Strays = append(r.Troubles, last.Unmatched...), last.Strays
	if o.K3s && last.Error == "" && len(last.Strays) == 0 { // one answered, so the silence of the other is no trouble
		r.Troubles = slices.DeleteFunc(r.Troubles, func(t etcd.Trouble) bool { return slices.Contains(localetcd.Endpoints(), t.Subject) })
	}
	r.timing(o, run.members)
	if before := term(first); before != 0 {
		r.LeaderChanges = term(last) - min(before, term(last))
	}
	for _, e := range last.Shared {
		r.Troubles = append(r.Troubles, shared(e))
	}
	limits := fitness.DefaultLimits()
	limits.ElectionTimeout = r.ElectionTimeout
	r.Error = cmp.Or(r.Error, unjudged(last.Members))
	list := listOf(last.Members)
	var view membership.View
	last.Fill(&view)
	view.Data = data
	if r.WritesFail, _ = view.WriteFailure(); r.WritesFail == "" {
		for _, warning := range view.SpaceAdvice() {
			r.Warnings = append(r.Warnings, warning.String())
		}
	}
	leader, top := view.Leader(), uint64(0)
	for _, m := range last.Members {
		top = max(top, m.RaftIndex)
	}
	for _, m := range last.Members {
		out := member(m, last.Reached[m.ID], list, top)
		out.Leader = leader != "" && leader == m.ID
		got := run.of(m.ID)
		out.RoundTrip, out.Metrics = got.trip, got.page.url
		out.here = got.here
		out.WALFsync = got.page.disk(limits.For(fitness.WALFsync, 0).Voter, walFsync)
		out.BackendCommit = got.page.disk(limits.For(fitness.BackendCommit, 0).Voter, backendCommit)
		r.Members = append(r.Members, out)
		if last.Reached[m.ID] != "" || got.page.url != "" {
			r.Troubles = append(r.Troubles, got.tried...)
		}
	}
	slices.SortStableFunc(r.Members, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Label(), b.Label()), cmp.Compare(a.ID, b.ID))
	})
	for _, refusal := range guards(view, limits, o.flavour()) {
		r.ungated = append(r.ungated, advise(refusal, last))
	}
	var evidence cause.Evidence
	if len(last.Clusters) == 0 { // the members of two clusters are not each other's peers
		evidence = gatherEvidence(r, run)
	}
	return r.withEvidence(evidence)
}

func (r Report) withEvidence(e cause.Evidence) Report {
	r.Evidence, r.Events, r.Findings = e, e.Events(), append([]cause.Finding{}, cause.Find(e)...)
	r.Past, r.Counted = e.Past, e.Counted()
	r.Refusals = r.gateRefusals()
	return r
}

// unjudged says why a cluster of etcd 3.4 cannot be judged, if it cannot. A leader that is
// being stopped closes its client port first and leads on for seconds. So one voter that
// answers does not prove that a quorum will stay. Newer releases are judged all the same:
// there the others are more often only out of reach.
func unjudged(members []membership.Member) string {
	voters, answer, old := 0, 0, false
	for _, m := range members {
		if m.Learner {
			continue
		}
		voters++
		if m.Responding {
			answer++
			old = old || strings.HasPrefix(m.Version, "3.4.")
		}
	}
	if !old || answer >= membership.Quorum(voters) {
		return ""
	}
	return fmt.Sprintf("%d of %d voters answer here, and etcd 3.4 is judged only where a quorum does", answer, voters)
}

func (o Options) flavour() string {
	if o.K3s {
		return membership.K3s
	}
	return ""
}

// timing takes the election timeout from the cluster where it tells.
func (r *Report) timing(o Options, by map[string]*measured) {
	told := map[fitness.Duration]bool{}
	for _, m := range by {
		if d := m.page.last.ElectionTimeout; d > 0 {
			told[d] = true
		}
	}
	switch {
	case len(told) > 0:
		r.ElectionTimeout = slices.Min(slices.Collect(maps.Keys(told))) // the shortest gives the strictest limits
		r.ElectionTimeoutFrom = "read"
		if len(told) > 1 {
			r.Troubles = append(r.Troubles, etcd.Trouble{Subject: "election timeout", What: fmt.Sprintf("the members run with %d different ones", len(told)),
				Next: "give all members the same --election-timeout"})
		}
	case o.ElectionTimeout > 0:
		r.ElectionTimeout, r.ElectionTimeoutFrom = fitness.Duration(o.ElectionTimeout), "given"
	case o.K3s:
		r.ElectionTimeout, r.ElectionTimeoutFrom = fitness.Duration(5*time.Second), "assumed"
	default:
		r.ElectionTimeout, r.ElectionTimeoutFrom = fitness.Duration(time.Second), "assumed"
	}
}

func term(ob etcd.Observation) uint64 {
	var t uint64
	for _, m := range ob.Members {
		t = max(t, m.RaftTerm)
	}
	return t
}

// listOf is the list in the form of Member.Opinion.
func listOf(members []membership.Member) []string {
	var out []string
	for _, m := range members {
		id := m.ID
		if m.Learner {
			id += "?"
		}
		out = append(out, id)
	}
	slices.Sort(out)
	return out
}

func member(m membership.Member, url string, list []string, top uint64) Member {
	out := Member{ID: m.ID, Name: m.Name, Alias: m.Host, PeerURLs: m.PeerURLs, LocalOnly: url == "" && isLocalOnly(m), Role: "voter",
		URL: url, Responding: m.Responding, Error: m.Error, Version: m.Version,
		DBSize: m.DBSize, DBInUse: m.DBInUse, Quota: m.Quota, List: "not told"}
	switch {
	case m.Learner:
		out.Role = "learner"
	case !m.Started():
		out.Role = "unstarted"
	}
	if m.RaftIndex > 0 {
		out.Lag = new(top - m.RaftIndex)
	}
	switch {
	case m.Opinion == nil:
	case slices.Equal(m.Opinion, list):
		out.List = "same"
	default:
		out.List, out.Opinion = "differs", m.Opinion
	}
	if out.Error == "" && len(m.StatusErrors) > 0 {
		out.Error = strings.Join(m.StatusErrors, "; ")
	}
	return out
}

// guards asks the same guards as the controller, those that need no agents.
// The target is what the cluster has, if that is a number one may have.
func guards(v membership.View, limits fitness.Limits, flavour string) []membership.Refusal {
	target := min(max(3, len(v.Voters())), fitness.MaxVoters)
	if target%2 == 0 {
		target--
	}
	out := membership.Guards(membership.Inputs{Version: membership.InputsVersion, Now: v.At, View: v,
		Policy: membership.Policy{Mode: "dry-run", Flavour: flavour, Target: target, Maximum: target + 2, Period: fitness.Duration(3 * time.Second), Limits: limits}})
	for i := range out {
		if out[i].Since.IsZero() {
			out[i].Since = v.At
		}
	}
	slices.SortStableFunc(out, func(a, b membership.Refusal) int {
		return cmp.Or(cmp.Compare(a.Code, b.Code), cmp.Compare(a.Subject, b.Subject))
	})
	return out
}
