package page

import (
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// Problem answers the question which host is the problem.
type Problem struct {
	// Class is the CSS class, which also selects the glyph.
	Class string
	Title string
	// Notes are the title's cause, and then the lesser problems.
	Notes []string
}

// add makes the first finding the title, and a later one a note.
func (p *Problem) add(class, finding, cause string) {
	switch {
	case p.Title == "":
		p.Class, p.Title = class, finding
		if cause != "" {
			p.Notes = append(p.Notes, sentence(cause))
		}
	case cause == "":
		p.Notes = append(p.Notes, finding+".")
	default:
		p.Notes = append(p.Notes, finding+": "+cause+".")
	}
}

// Problem names the hosts in trouble, the most urgent first. Each host is named once.
func (m Model) Problem() (p Problem) {
	named := map[string]bool{}
	take := func(matches func(Host) bool) (names []string) {
		for _, h := range m.Hosts {
			if !named[h.Name] && matches(h) {
				named[h.Name], names = true, append(names, h.Name)
			}
		}
		return names
	}
	if o := m.OtherCluster; o != nil && len(o.Hosts) > 0 {
		take(func(h Host) bool { return slices.Contains(o.Hosts, h.Name) })
		p.add("lost", "Another cluster runs on "+view.ListHosts(o.Hosts), "")
	}
	isSilent := func(h Host) bool { return h.Silent() && !slices.Contains(m.Quorum.Answering, h.Name) }
	if hosts := take(func(h Host) bool { return isSilent(h) && !h.OnPurpose }); hosts != nil {
		p.add("lost", view.HostsAre(hosts, "not answering"), "")
	}
	if hosts := take(m.hasK3sProblem); hosts != nil {
		p.add("edge", "K3s needs a repair on "+view.ListHosts(hosts), "")
	}
	if hosts := take(func(h Host) bool { return !h.Agent && !h.OnPurpose }); hosts != nil {
		p.add("edge", "No agent answers on "+view.ListHosts(hosts), "")
	}
	if hosts := take(func(h Host) bool { return h.OnPurpose }); hosts != nil {
		p.add("edge", view.HostsAre(hosts, "in maintenance"), "")
	}
	if s := m.slowest; s.Hosts != nil {
		take(func(h Host) bool { return slices.Contains(s.Hosts, h.Name) })
		p.add("edge", view.HostsAre(s.Hosts, "slowest"), s.Comparison())
	}
	for _, status := range []fitness.Status{fitness.Unfit, fitness.Marginal} {
		if status == fitness.Marginal && p.Title != "" { // a slow host makes its peers marginal
			break
		}
		if hosts := take(func(h Host) bool { return h.Verdict.Status == status }); hosts != nil {
			p.add("edge", view.HostsAre(hosts, status.String()), m.commonCause(hosts))
		}
	}
	for _, f := range m.findings {
		if !diagnosis.IsSlowness(f) { // the verdicts have said that
			p.add("edge", strings.TrimSuffix(f.Summary, "."), "")
		}
	}
	unmeasured := take(func(h Host) bool { return h.Verdict.Status == fitness.StatusUnknown })
	switch {
	case p.Title != "":
	case len(m.Hosts) == 0:
		p.add("unknown", "Not known", "")
	case unmeasured != nil && m.Decision.Operation != nil:
		p.add("unknown", "Not known yet", "the measurements begin anew when the members change")
	case unmeasured != nil:
		p.add("unknown", "Not known yet", "there is no verdict on "+view.ListHosts(unmeasured))
	default:
		p.add("safe", "None", "every host is fit for a vote")
	}
	return p
}

func (m Model) hasK3sProblem(h Host) bool {
	return slices.ContainsFunc(m.Decision.K3sProblems, func(p membership.HostProblem) bool { return p.Host == h.Name })
}

// commonCause is why these hosts are not fit. It is empty if their causes differ.
func (m Model) commonCause(hosts []string) string {
	var verdicts []fitness.Verdict
	for _, name := range hosts {
		verdicts = append(verdicts, view.VerdictOf(m.Decision, name))
	}
	if all := view.Troubles(verdicts...); len(all) == 1 {
		return all[0].Causes[0]
	}
	return ""
}

// Troubles says why hosts are not fit. It leaves out hosts in maintenance, and the limits that
// the decision has a note about.
func (m Model) Troubles() []view.Trouble {
	var verdicts []fitness.Verdict
	for _, h := range m.Hosts {
		if !h.OnPurpose && !m.Decision.OnlyShared(h.Verdict) {
			verdicts = append(verdicts, h.Verdict)
		}
	}
	return view.Troubles(verdicts...)
}

// OwnCause is why a host is not fit. It is empty if other hosts share the cause.
func (m Model) OwnCause(host string) string {
	for _, t := range m.Troubles() {
		if slices.Equal(t.Hosts, []string{host}) {
			return sentence(t.Cause())
		}
	}
	return ""
}

// WriteTime is view.PresentWrite's figure, or empty.
func (m Model) WriteTime() string {
	for _, h := range m.Hosts {
		if l := view.PresentWrite(m.Decision, m.Quorum.Service, h.Name); l != nil && h.Role == "leader" {
			return l.Writes[0].Most.Text("s") + l.Writes[0].Slowest.Suffix()
		}
	}
	return ""
}
