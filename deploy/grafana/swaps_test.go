package grafana

// voters selects the hosts that hold a vote.
const voters = `max by (host) (suffrage_host_role{role=~"leader|voter"}) == 1`

const votersRoundTrips = `max by (host, peer) (suffrage_rtt_p99_seconds) and on (host) (` + voters + `)` +
	` and on (peer) label_replace(` + voters + `, "peer", "$1", "host", "(.*)")`

func swaps() Dashboard {
	panels := []Panel{
		{Title: "Mode and activity", Kind: Stat, Unit: Count, Width: 8, Height: 4, Words: yesNo,
			Description: "Only mode active moves votes, and mode lead moves only etcd's leader. " +
				"While Suffrage is paused, it starts nothing new.",
			Queries: []Query{
				{`max(suffrage_mode{mode="active"})`, "active"},
				{"max(suffrage_paused)", "paused"},
				{"max(suffrage_operation_open)", "operation open"},
				{"max(suffrage_lease_term) > bool 0", "Lease held"}}},
		{Title: "Operations by outcome", Kind: Stat, Unit: Count, Width: 10, Height: 4,
			Description: "The last 50 operations that have ended. suffrage operations list has the details.",
			Queries:     []Query{{"max by (outcome) (suffrage_operations_recorded)", "{{outcome}}"}}},
		{Title: "Age of the operation and the plan", Kind: Stat, Unit: Seconds, Width: 6, Height: 4,
			Description: "How long the operation has been open, and how long the plan has stayed the same. It is 0 if there is none.",
			Queries: []Query{
				{"max(suffrage_operation_age_seconds) or vector(0)", "operation"},
				{"max(suffrage_plan_age_seconds) or vector(0)", "plan"}}},
		{Title: "Decision", Kind: Timeline, Unit: Count, Words: kinds, Width: 24, Height: 4,
			Description: "steady: nothing to do. plan: a change is wanted. step: an operation runs. refused: something blocks a change.",
			Queries:     []Query{{decision, "decision"}}},
		{Title: "Steps of operations", Kind: Timeline, Unit: Count, Words: atStep, Width: 12, Height: 10,
			Description: "The step that the open operation is at. turn-back means that it is being undone.",
			Queries:     []Query{{"max by (step) (suffrage_operation_step)", "{{step}}"}}},
		{Title: "Roles", Kind: Timeline, Unit: Count, Words: roles, Height: 10,
			Description: "Each host's role in etcd. A swap shows as one new voter and one new standby.",
			Queries:     []Query{{roleOf(""), "{{host}}"}}},
		{Title: "Age of each refusal", Kind: Series, Unit: Seconds, Min: &zero, Height: 10,
			Description: "Refusals by code and subject. docs/reference/refusals.md has the remedies.",
			Queries:     []Query{{"max by (code, subject) (suffrage_refusal_age_seconds)", "{{code}} {{subject}}"}}},
		{Title: "New refusals per hour", Kind: Series, Unit: Count, Min: &zero, Height: 10,
			Description: "By code. Many new refusals mean that a measurement swings around its limit.",
			Queries:     []Query{{"sum by (code) (increase(suffrage_refusals_total[1h]))", "{{code}}"}}},
		{Title: "Worst latency between voters", Kind: Series, Unit: Seconds, Logarithmic: true, Words: lostPingsWord,
			Description: "p99 round trip of the slowest pair of voters. Lost pings are drawn at 10 s.",
			Queries: []Query{
				{finite("max(" + votersRoundTrips + ")"), "p99"},
				{"max(suffrage_rtt_limit_seconds)", "limit"}}},
		{Title: "Decision changes per hour", Kind: Series, Unit: Count, Min: &zero,
			Description: "How often the decision has changed. The log has only the lasting changes.",
			Queries:     []Query{{"sum(increase(suffrage_decision_changes_total[1h]))", "all"}, {"sum(increase(suffrage_lasting_changes_total[1h]))", "lasting"}}},
		{Title: "Duration of a round", Kind: Series, Unit: Seconds, Min: &zero,
			Description: "How long the leading controller takes to read and decide. " +
				"A time near controller.host_timeout means that a host does not answer.",
			Queries: []Query{
				{"histogram_quantile(0.5, sum by (le) (rate(suffrage_round_seconds_bucket[$__rate_interval])))", "median"},
				{"histogram_quantile(0.99, sum by (le) (rate(suffrage_round_seconds_bucket[$__rate_interval])))", "p99"}}},
		{Title: "Decisions that could not be saved", Kind: Series, Unit: Count, Min: &zero,
			Description: "Counted since each controller started. Above 0, check its log and its disk.",
			Queries:     []Query{{"suffrage_record_failures_total", "{{instance}}"}}},
	}
	return Dashboard{UID: "suffrage-swaps", Title: "Suffrage: swaps and refusals",
		Description: "What Suffrage decided, what blocked it, what it did, and what that gained.",
		Panels:      append(panels, cost("Controllers", `job="suffrage-controller"`, "{{instance}}")...)}
}
