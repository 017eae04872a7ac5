package view

import (
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// describeCauses says why a host is not fit. It has one clause for each kind of reason, the worst first.
func describeCauses(v fitness.Verdict) (causes []string) {
	for _, alike := range lists.GroupBy(v.Reasons, reasonKind) {
		causes = append(causes, describeCause(alike))
	}
	return causes
}

// reasonKind is the same for reasons that one clause can describe.
func reasonKind(r fitness.Reason) string {
	switch {
	case r.Band == fitness.Unknown:
		return r.Note
	case r.Repeated || r.Signal == fitness.Stability:
		return r.String()
	}
	return fmt.Sprint(r.Signal, r.Band, r.Limit, r.Figure == fitness.Inf)
}

// describeCause puts reasons of one kind into a clause, with the worst figure.
func describeCause(alike []fitness.Reason) string {
	var signals, peers []string
	r := alike[0]
	least, most := r.Figure, r.Figure
	for _, r := range alike {
		signals, least, most = append(signals, string(r.Signal)), min(least, r.Figure), max(most, r.Figure)
		if r.Peer != "" {
			peers = append(peers, r.Peer)
		}
	}
	slices.Sort(signals)
	slices.Sort(peers)
	signals = slices.Compact(signals)
	to, limit := "", "limit "+r.Limit.Text(r.Signal.Unit())
	if len(peers) > 0 && len(signals) == 1 {
		to = " to " + ListHosts(slices.Compact(peers))
	}
	if r.Band == fitness.Between {
		limit += " for a new voter"
	}
	switch things := timedThings[r.Signal]; {
	case r.Band == fitness.Unknown:
		return fmt.Sprintf("there is no figure for %s%s (%s)", ListHosts(signals), to, r.Note)
	case r.Repeated:
	case r.Signal == fitness.Memory:
		return fmt.Sprintf("only %s of memory is available (needs %s)", least.Text("B"), r.Limit.Text("B"))
	case things != "" && most == fitness.Inf:
		return things + to + " get no answer in time"
	case things != "":
		return fmt.Sprintf("%s%s take up to %s (%s)", things, to, most.Text("s"), limit)
	}
	return r.String()
}
