package grafana

func placement() Dashboard {
	return Dashboard{
		UID: "suffrage-placement", Title: "Suffrage: what it would do",
		Description: "Where the votes and the leader should go, and what that would gain. It works in every mode, also in dry-run.",
		Panels: []Panel{
			{Title: "Mode", Kind: Stat, Unit: Count, Width: 4, Height: 4,
				Words:       map[string]Word{"0": {"dry-run", yellow}, "1": {"lead", blue}, "2": {"active", green}},
				Description: "dry-run changes nothing. lead moves the leader. active moves votes too.",
				Queries:     []Query{{coded("suffrage_mode", "mode", "", "", "dry-run", "lead", "active"), "mode"}}},
			{Title: "Placement", Kind: Stat, Unit: Count, Width: 4, Height: 4,
				Words:       map[string]Word{"0": {"limits", blue}, "1": {"best", green}},
				Description: "limits replaces only unfit voters. best also moves a vote for a clear and lasting gain.",
				Queries:     []Query{{coded("suffrage_placement", "placement", "", "", "limits", "best"), "placement"}}},
			{Title: "Swaps left", Kind: Stat, Unit: Count, Width: 8, Height: 4,
				Description: "How many swaps each placement would make. At 0, the present voters stay.",
				Queries:     []Query{{"max by (placement) (suffrage_destination_swaps)", "with {{placement}}"}}},
			{Title: "Time for the remaining swaps", Kind: Stat, Unit: Seconds, Width: 8, Height: 4,
				Description: "An estimate that includes the waits between them.",
				Queries:     []Query{{"max by (placement) (suffrage_destination_remaining_seconds)", "with {{placement}}"}}},

			{Title: "Planned swap or regrade", Kind: Timeline, Unit: Count,
				Words:       map[string]Word{"0": {"stays", grey}, "1": {"loses its vote", orange}, "2": {"gets a vote", green}, "3": {"regrade", blue}},
				Description: "What mode active would start. suffrage plan says why.",
				Queries:     []Query{{planned("out") + " or 2 * " + planned("in") + " or 3 * " + planned("regrade") + " or " + everyHost, "{{host}}"}}},
			{Title: "Planned leader move", Kind: Timeline, Unit: Count,
				Words:       map[string]Word{"0": {"·", grey}, "1": {"should lead", yellow}},
				Description: "The voter that mode lead or active would make the leader.",
				Queries:     []Query{{"max by (host) (suffrage_leader_move_planned)", "{{host}}"}}},
			{Title: "Voters after the swaps", Kind: Stat, Unit: Count, Empty: "the present voters stay",
				Words:       map[string]Word{"1": {"gets a vote", green}, "2": {"keeps its vote", grey}},
				Description: "The hosts that vote after all swaps, by placement.",
				Queries:     []Query{{"2 * (" + bestVoters + " and on (host) (" + voters + ")) or " + bestVoters, "{{host}} with {{placement}}"}}},
			{Title: "Write latency with each voter as the leader", Kind: Series, Unit: Seconds, Min: &zero,
				Description: "The upper end of the prediction from round trips and disks. " +
					"The clients of a server show 0 unless they wait much longer.",
				Queries: []Query{{`max by (host) (suffrage_leader_write_seconds{bound="most"})`, "{{host}}"},
					{"max by (host) (suffrage_slow_server_write_seconds)", "clients of {{host}}"}}},
			{Title: "Measured reads through each voter", Kind: Series, Unit: Seconds, Min: &zero, Width: 24, Empty: "not measured yet",
				Description: "A read needs the leader and a quorum, so a write takes at least as long. " +
					"If it stays above its limit, the predictions are wrong: run suffrage status.",
				Queries: []Query{{"max by (host) (suffrage_quorum_read_seconds)", "{{host}}"},
					{"max by (host) (suffrage_quorum_read_limit_seconds < +Inf)", "limit of {{host}}"}}},
			writeGain("Write latency before and after the swaps", "full", "Predicted, while all voters answer."),
			writeGain("Write latency with voters down", "bare", "Predicted, while as many voters are down as may fail."),
			{Title: "Limits that all hosts miss", Kind: Timeline, Unit: Count, Words: yesNo, Width: 24, Height: 6,
				Description: "No eligible host does clearly better on this signal. A swap would not help, so no alert fires.",
				Queries:     []Query{{"max by (signal) (suffrage_limit_missed_by_all)", "{{signal}}"}}},
		},
	}
}

const (
	bestVoters = "max by (placement, host) (suffrage_destination_voter)"
	// everyHost is 0 for each host. It ends a state whose metric has gone.
	everyHost = "0 * max by (host) (suffrage_agent_up)"
)

// planned is 1 for the host that the plan names in a label.
func planned(label string) string {
	return `group by (host) (label_replace(suffrage_plan_age_seconds{` + label + `!=""}, "host", "$1", "` + label + `", "(.*)"))`
}

func writeGain(title, quorum, description string) Panel {
	return Panel{Title: title, Description: description, Kind: Series, Unit: Seconds, Empty: "no swap is wanted",
		Logarithmic: true, Words: lostPingsWord,
		Queries: []Query{
			{finite(`max(suffrage_destination_write_seconds{when="before", quorum="` + quorum + `"})`), "now"},
			{finite(`max by (placement) (suffrage_destination_write_seconds{when="after", quorum="` + quorum + `"})`), "with {{placement}}"}}}
}
