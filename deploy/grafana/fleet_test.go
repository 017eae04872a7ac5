package grafana

import "slices"

const fleetUID = "suffrage-fleet"

func fleet() Dashboard {
	return Dashboard{
		UID: fleetUID, Title: "Suffrage: the fleet",
		Description: "Who votes, how well each host is, and what Suffrage would do.",
		Panels: slices.Concat([]Panel{
			{Title: "Voters", Kind: Stat, Unit: Count, Width: 6, Height: 4,
				Description: "In the member list, those that answer and are not unfit, and how many there should be.",
				Queries: []Query{
					{"max(suffrage_voters)", "voters"},
					{"max(suffrage_voters_fit)", "fit"},
					{"max(suffrage_target)", "target"}}},
			{Title: "Can lose", Kind: Stat, Unit: Count, Width: 3, Height: 4,
				Description: "How many more voters may be lost before writes stop, counted on those that answer. 0: take nothing down.",
				Steps:       []Step{{-1000, red}, {1, green}},
				Queries:     []Query{{"max(suffrage_tolerance)", "more voters"}}},
			{Title: "Decision", Kind: Stat, Unit: Count, Width: 3, Height: 4, Words: kinds,
				Description: "What the leading controller says now; suffrage status has the reasons.",
				Queries:     []Query{{decision, "decision"}}},
			{Title: "Acts", Kind: Stat, Unit: Count, Width: 6, Height: 4, Words: yesNo,
				Description: "Only in mode active anything is changed; paused, nothing new is started.",
				Queries: []Query{
					{`max(suffrage_mode{mode="active"})`, "active"},
					{"max(suffrage_paused)", "paused"},
					{"max(suffrage_operation_open)", "operation"}}},
			{Title: "Controllers that lead", Kind: Stat, Unit: Count, Width: 3, Height: 4,
				Description: "1, or nobody decides.",
				Steps:       []Step{{-1, red}, {1, green}, {2, red}},
				Queries:     []Query{{"sum(suffrage_leading)", "leading"}}},
			{Title: "Last round", Kind: Stat, Unit: Seconds, Width: 3, Height: 4,
				Description: "How long ago. Old: the controller hangs.",
				Steps:       []Step{{300, red}},
				Queries:     []Query{{"time() - max(suffrage_last_round_timestamp_seconds)", "ago"}}},

			{Title: "Verdicts", Kind: Timeline, Unit: Count, Words: verdicts,
				Description: "What each host is judged to be. Unknown: a window of it is not full.",
				Queries:     []Query{{verdictOf(""), "{{host}}"}}},
			{Title: "Roles", Kind: Timeline, Unit: Count, Words: roles,
				Description: "Who votes, and which of them leads etcd.",
				Queries:     []Query{{roleOf(""), "{{host}}"}}},

			{Title: "Round trips by pair, as a share of the limit", Kind: Timeline, Unit: Share, Width: 24, Height: 12,
				Description: "p99 of each ordered pair with a voter at one end. " +
					"From 50% a standby is no candidate, above 100% a voter is unfit. Lost pings count as 10 s.",
				Steps:   []Step{{0, green}, {0.5, yellow}, {1, red}},
				Queries: []Query{{roundTripShare, "{{host}} → {{peer}}"}}},
		}, own(false), []Panel{
			{Title: "Who answers", Kind: Timeline, Unit: Count, Words: upDown,
				Description: "The agents, and the voters' etcd.",
				Queries: []Query{
					{"min by (host) (suffrage_agent_up)", "agent on {{host}}"},
					{"min by (host) (suffrage_voter_up)", "voter on {{host}}"}}},
			{Title: "What holds now", Kind: Table, Unit: Seconds, ValueTitle: "for", Empty: "nothing is refused",
				Description: "Each refusal and for how long it has held. docs/reference/refusals.md says what lifts it.",
				Queries:     []Query{{"sort_desc(max by (code, subject) (suffrage_refusal_age_seconds))", ""}}},
			{Title: "Virtual IP", Kind: Timeline, Unit: Count,
				Words:       map[string]Word{"0": {"unable", orange}, "1": {"ready", grey}, "2": {"holds it", green}, "3": {"conflict", red}},
				Description: "Which host has the virtual IP, and which could take it. conflict: a machine outside the fleet answers for it. Empty without a virtual IP.",
				Queries:     []Query{{"max by (host) (3 * (suffrage_address_others == 1) or 2 * (suffrage_address_held == 1) or suffrage_address_able)", "{{host}}"}}},
			{Title: "Maintenance", Kind: Timeline, Unit: Count,
				Words:       map[string]Word{"0": {"in service", grey}, "1": {"maintenance", blue}, "2": {"overdue", red}},
				Description: "A host in maintenance raises no alert until it is overdue.",
				Queries:     []Query{{"1 + (max by (host) (suffrage_downtime_until_timestamp_seconds) < bool time()) or " + everyHost, "{{host}}"}}},
			{Title: "Rollout", Kind: Timeline, Unit: Count,
				Words:       map[string]Word{"0": {"none open", grey}, "1": {"running", blue}, "2": {"stopped", red}},
				Description: "If it stopped, suffrage rollout status says why.",
				Queries:     []Query{{coded("suffrage_rollout", "state", "", "", "done", "running", "stopped"), "rollout"}}},
			{Title: "Hosts of the newest rollout", Kind: Series, Unit: Count, Min: &zero,
				Description: "How many hosts are in each state.",
				Queries:     []Query{{"max by (state) (suffrage_rollout_hosts)", "{{state}}"}}},
		}),
	}
}

var roundTripShare = finite("max by (host, peer) (suffrage_rtt_p99_seconds)") + " / on () group_left () max(suffrage_rtt_limit_seconds)"

var decision = coded("suffrage_decision", "kind", "", "", "steady", "plan", "step", "refused")
