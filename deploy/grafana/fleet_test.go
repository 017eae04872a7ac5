package grafana

import "slices"

const fleetUID = "suffrage-fleet"

func fleet() Dashboard {
	return Dashboard{
		UID: fleetUID, Title: "Suffrage: the fleet",
		Description: "Who votes, how fit each host is, and what Suffrage would do.",
		Panels: slices.Concat([]Panel{
			{Title: "Voters", Kind: Stat, Unit: Count, Width: 6, Height: 4,
				Description: "voters: all in the member list. fit: those that answer and are not unfit. target: how many there should be.",
				Queries: []Query{
					{"max(suffrage_voters)", "voters"},
					{"max(suffrage_voters_fit)", "fit"},
					{"max(suffrage_target)", "target"}}},
			{Title: "Voters that may fail", Kind: Stat, Unit: Count, Width: 3, Height: 4,
				Description: "How many more voters etcd can lose and still accept writes. A slow voter that answers counts. " +
					"At 0, take nothing down.",
				Steps:   []Step{{-1000, red}, {1, green}},
				Queries: []Query{{"max(suffrage_tolerance)", "more voters"}}},
			{Title: "Decision", Kind: Stat, Unit: Count, Width: 3, Height: 4, Words: kinds,
				Description: "The leading controller's newest decision. Its log and suffrage status have the reasons.",
				Queries:     []Query{{decision, "decision"}}},
			{Title: "Mode and activity", Kind: Stat, Unit: Count, Width: 6, Height: 4, Words: yesNo,
				Description: "Only mode active moves votes, and mode lead moves only etcd's leader. " +
					"While Suffrage is paused, it starts nothing new.",
				Queries: []Query{
					{`max(suffrage_mode{mode="active"})`, "active"},
					{"max(suffrage_paused)", "paused"},
					{"max(suffrage_operation_open)", "operation open"}}},
			{Title: "Leading controllers", Kind: Stat, Unit: Count, Width: 3, Height: 4,
				Description: "Exactly one controller has to lead. At 0, Suffrage makes no decisions.",
				Steps:       []Step{{-1, red}, {1, green}, {2, red}},
				Queries:     []Query{{"sum(suffrage_leading)", "leading"}}},
			{Title: "Last decision", Kind: Stat, Unit: Seconds, Width: 3, Height: 4,
				Description: "How long ago the leading controller finished a round. After 5 minutes, restart it.",
				Steps:       []Step{{300, red}},
				Queries:     []Query{{"time() - max(suffrage_last_round_timestamp_seconds)", "ago"}}},

			{Title: "Verdicts", Kind: Timeline, Unit: Count, Words: verdicts,
				Description: "Whether each host is fit for a vote. unknown means that recent measurements are missing.",
				Queries:     []Query{{verdictOf(""), "{{host}}"}}},
			{Title: "Roles", Kind: Timeline, Unit: Count, Words: roles,
				Description: "Who votes, and which of them leads etcd.",
				Queries:     []Query{{roleOf(""), "{{host}}"}}},

			{Title: "Latency between hosts, as a share of the limit", Kind: Timeline, Unit: Share, Width: 24, Height: 12,
				Description: "p99 round trip of each link to or from a voter. " +
					"From 50% a standby gets no vote. Above 100% a voter is unfit. Lost pings count as 10 s.",
				Steps:   []Step{{0, green}, {0.5, yellow}, {1, red}},
				Queries: []Query{{roundTripShare, "{{host}} → {{peer}}"}}},
		}, own(false), []Panel{
			{Title: "Agents and voters: up or down", Kind: Timeline, Unit: Count, Words: upDown,
				Description: "Whether Suffrage's agent on each host, and etcd on each voter, answer the controller.",
				Queries: []Query{
					{"min by (host) (suffrage_agent_up)", "agent on {{host}}"},
					{"min by (host) (suffrage_voter_up)", "voter on {{host}}"}}},
			{Title: "Current refusals", Kind: Table, Unit: Seconds, ValueTitle: "for", Empty: "nothing is refused",
				Description: "Why Suffrage does not act, and for how long. docs/reference/refusals.md has the remedies.",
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
