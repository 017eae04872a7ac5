package grafana

import (
	"maps"
	"slices"
	"strings"

	"suffrage/fitness"
)

// Pages are all dashboards, by the name of their file.
func Pages() map[string]Dashboard {
	return map[string]Dashboard{"fleet.json": fleet(), "fleets.json": fleets(), "host.json": host(), "placement.json": placement(), "swaps.json": swaps()}
}

const (
	green  = "green"
	yellow = "yellow"
	orange = "orange"
	red    = "red"
	blue   = "blue"
	grey   = "#808080"
)

var (
	zero = 0.0

	verdicts = map[string]Word{"0": {"unknown", grey}, "1": {"fit", green}, "2": {"marginal", yellow}, "3": {"unfit", red}}
	roles    = map[string]Word{"0": {"standby", grey}, "1": {"learner", yellow}, "2": {"voter", green}, "3": {"leader", blue}}
	kinds    = map[string]Word{"0": {"steady", green}, "1": {"plan", yellow}, "2": {"step", blue}, "3": {"refused", orange}}
	yesNo    = map[string]Word{"0": {"no", grey}, "1": {"yes", blue}}
	upDown   = map[string]Word{"0": {"down", red}, "1": {"up", green}}
	works    = map[string]Word{"0": {"fails", red}, "1": {"works", green}}
	atStep   = map[string]Word{"0": {"·", grey}, "1": {"here", blue}}
)

// lostPings is the time in seconds that stands for lost pings. No real round trip is as long, because a ping is lost after 5 s.
const lostPings = "10"

var lostPingsWord = map[string]Word{lostPings: {"pings lost", red}}

// finite replaces the +Inf of lost pings. Grafana would draw a gap, and print "∞ years".
func finite(expr string) string { return "clamp_max(" + expr + ", " + lostPings + ")" }

// coded makes one number of a metric that is 1 for one of some label's values:
// the place of that value in the list. by is what it is told apart by.
func coded(metric, label, by, also string, values ...string) string {
	var terms []string
	for i, v := range values {
		matcher := label + `="` + v + `"`
		if also != "" {
			matcher += ", " + also
		}
		terms = append(terms, metric+"{"+matcher+"} * "+string(rune('0'+i)))
	}
	if by != "" {
		by = "by (" + by + ") "
	}
	return "max " + by + "(" + strings.Join(terms, " or ") + ")"
}

func verdictOf(also string) string {
	return coded("suffrage_verdict", "verdict", "host", also, "unknown", "fit", "marginal", "unfit")
}

func roleOf(also string) string {
	return coded("suffrage_host_role", "role", "host", also, "standby", "learner", "voter", "leader")
}

// own are the panels of the signals that a host has by itself, with their limits: of all
// hosts, or of one. Their texts are those of fitness.Signals.
func own(one bool) (panels []Panel) {
	for _, s := range fitness.Signals() {
		if s.Pair {
			continue
		}
		matcher, legend := "", "{{host}}"
		if one {
			matcher, legend = "{"+ofHost+"}", string(s.Judged)
		}
		figure, limit := "max by (host) (suffrage_"+s.Metric+matcher+")", "suffrage_"+s.LimitMetric+matcher
		p := Panel{Title: s.Name, Description: s.Help, Kind: Series, Unit: units[s.Unit], Min: &zero,
			Queries: []Query{{figure, legend}, {"min(" + limit + ")", "limit"}}}
		if s.Judged == fitness.Lowest && !one { // each host has a limit of its own
			p.Title, p.Unit = s.Name+" available, as a multiple of the limit", Count
			p.Queries = []Query{{figure + " / max by (host) (" + limit + ")", legend}}
		}
		panels = append(panels, p)
	}
	return panels
}

// units are Grafana's for those of signals.
var units = map[string]Unit{"s": Seconds, "B": Bytes, "1": Count, "ratio": Share}

// cost is what a process of ours takes on its host.
func cost(who, matcher, legend string) []Panel {
	return []Panel{
		{Title: who + ": CPU", Kind: Series, Unit: Share, Min: &zero, Description: "Share of one CPU core.",
			Queries: []Query{{"rate(process_cpu_seconds_total{" + matcher + "}[$__rate_interval])", legend}}},
		{Title: who + ": memory", Kind: Series, Unit: Bytes, Min: &zero, Description: "Resident memory.",
			Queries: []Query{{"process_resident_memory_bytes{" + matcher + "}", legend}}},
	}
}

func sorted(m map[string]Word) []string { return slices.Sorted(maps.Keys(m)) }
