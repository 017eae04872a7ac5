package view

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/membership"
)

// printReasons says why hosts are not fit. Hosts with the same trouble share a sentence.
func (s Status) printReasons(w io.Writer) {
	if s.unjudged {
		return
	}
	s.printCauses(w)
	s.printSlowest(w)
	var silent, troubled []HostStatus
	for _, h := range s.Hosts {
		switch {
		case s.maintenance().DowntimeOf(h.Host) != nil:
		case !h.Agent && !s.isSilenceExplained(h):
			silent = append(silent, h)
		case !h.Agent: // its verdict would only repeat that
		case len(h.Verdict.Reasons) > 0 && !s.isExplained(h):
			troubled = append(troubled, h)
		}
	}
	for _, group := range groupBy(troubled, troubleKey) {
		fmt.Fprintln(w, wrapOn(w, describeTrouble(group), ""))
	}
	for _, group := range groupBy(silent, errorWithoutAddress) {
		line := "the agent of " + group[0].Host + " does not answer: " + group[0].Error
		if len(group) > 1 {
			line = "the agents of " + joinNames(group) + " do not answer: " + errorWithoutAddress(group[0])
		}
		fmt.Fprintln(w, wrapOn(w, line, ""))
	}
	if len(silent) > 0 {
		fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("→ %s", advice.Run("systemctl status suffrage-agent").On(joinNames(silent))), "  "))
	}
}

// printSlowest names the slowest hosts, unless the verdicts single out the same hosts.
func (s Status) printSlowest(w io.Writer) {
	differs := func(h HostStatus) bool {
		return slices.Contains(s.slowest.Hosts, h.Host) != (len(h.Verdict.Reasons) > 0)
	}
	if s.slowest.Hosts != nil && slices.ContainsFunc(s.Hosts, differs) {
		fmt.Fprintln(w, wrapOn(w, s.slowest.String(), ""))
	}
}

func joinNames(hosts []HostStatus) string {
	var names []string
	for _, h := range hosts {
		names = append(names, h.Host)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

func errorWithoutAddress(h HostStatus) string { return membership.WithoutAddress(h.Error) }

// troubleKey is the same for hosts whose verdicts differ only in peers and measured times.
func troubleKey(h HostStatus) string {
	var limits []string
	for _, r := range h.Verdict.Reasons {
		if !isSlowNow(r) {
			return h.Verdict.String()
		}
		limits = append(limits, fmt.Sprint(r.Signal, r.Limit))
	}
	slices.Sort(limits)
	return fmt.Sprint(h.Verdict.Status, slices.Compact(limits))
}

// isSlowNow reports whether a reason is a measured time of the present window.
func isSlowNow(r fitness.Reason) bool {
	return r.Signal.Spec().Slows() && r.Band != fitness.Unknown && !r.Repeated && r.Figure < fitness.Inf
}

// describeTrouble gives the verdict on hosts with one troubleKey. If their figures differ, it names the worst.
func describeTrouble(group []HostStatus) string {
	first := group[0].Verdict
	if len(group) == 1 {
		return group[0].Host + " is " + first.String()
	}
	if !slices.ContainsFunc(group, func(h HostStatus) bool { return h.Verdict.String() != first.String() }) {
		return joinNames(group) + " are " + first.String()
	}
	var parts []string
	for _, r := range first.Reasons {
		part := fmt.Sprintf("%s p99 up to %s, limit %s", r.Signal, worstFigure(group, r).Text("s"), r.Limit.Text("s"))
		if !slices.Contains(parts, part) {
			parts = append(parts, part)
		}
	}
	return fmt.Sprintf("%s are %s: %s", joinNames(group), first.Status, strings.Join(parts, "; "))
}

// worstFigure returns the highest figure among the reasons with the same signal and limit.
func worstFigure(hosts []HostStatus, like fitness.Reason) (worst fitness.Figure) {
	for _, h := range hosts {
		for _, r := range h.Verdict.Reasons {
			if r.Signal == like.Signal && r.Limit == like.Limit {
				worst = max(worst, r.Figure)
			}
		}
	}
	return worst
}
