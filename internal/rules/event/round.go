package event

import (
	"cmp"
	"slices"
	"strings"

	"suffrage/membership"
)

// Summary is a decision in one line, with refusal codes and without figures.
func Summary(d membership.Decision) string {
	switch {
	case d.Plan != nil && !d.MayAct():
		return "would " + d.Plan.String() + " (" + d.Mode + ")"
	case d.Plan != nil:
		return d.Plan.String()
	case isUnderWay(d):
		return d.Operation.Title() + " is under way"
	case d.Kind == membership.Refused:
		return "refused: " + strings.Join(listCodes(d), " ")
	}
	return strings.Join(append([]string{string(d.Kind)}, listCodes(d)...), " ")
}

// listCodes returns a decision's step and refusals, each as "code" or "code(subject)".
func listCodes(d membership.Decision) (codes []string) {
	add := func(code, subject string) {
		if subject != "" {
			code += "(" + subject + ")"
		}
		codes = append(codes, code)
	}
	if d.Step != nil {
		add(string(d.Step.Verb), d.Step.Host)
	}
	for _, r := range d.Refusals {
		add(string(r.Code), r.Subject)
	}
	return codes
}

// SummaryKey is like Decision.Key, but the same for all steps of an operation. Those have their own events.
func SummaryKey(d membership.Decision) string {
	if isUnderWay(d) {
		return string(d.Kind) + " " + d.Operation.ID
	}
	return d.Key()
}

func isUnderWay(d membership.Decision) bool {
	return d.Step != nil && d.Operation != nil && len(d.Refusals) == 0
}

// Open returns the newest version of the open operation, or nil.
func (r Round) Open() *membership.Operation { return cmp.Or(r.Decision.Operation, r.Inputs.Open) }

// Concerned returns the voters and the hosts that the decision names, sorted. It returns all hosts
// if no voter is known.
func (r Round) Concerned() []string {
	names := r.voters()
	if len(names) == 0 {
		for _, h := range r.Inputs.View.Hosts {
			names = append(names, h.Name)
		}
	}
	if p := r.Decision.Plan; p != nil {
		names = append(names, p.Out, p.In, p.Regrade)
	}
	if op := r.Open(); op != nil {
		names = append(names, op.About()...)
	}
	for _, refusal := range r.Decision.Refusals {
		names = append(names, strings.Split(refusal.Subject, ",")...)
	}
	return r.listed(names)
}

func (r Round) voters() (names []string) {
	for _, m := range r.Inputs.View.Voters() {
		names = append(names, m.Host)
	}
	return r.listed(names)
}

// listed returns the names that are in the host list, sorted and each once.
func (r Round) listed(names []string) (hosts []string) {
	for _, h := range r.Inputs.View.Hosts {
		if slices.Contains(names, h.Name) {
			hosts = append(hosts, h.Name)
		}
	}
	slices.Sort(hosts)
	return hosts
}
