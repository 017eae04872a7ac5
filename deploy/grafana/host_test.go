package grafana

import "slices"

const (
	ofHost  = `host="$host"`
	ofAgent = `job="suffrage-agent", host="$host"`
)

func host() Dashboard {
	panels := slices.Concat([]Panel{
		{Title: "Verdict", Kind: Stat, Unit: Count, Width: 4, Height: 4, Words: verdicts,
			Description: "suffrage explain HOST has the reasons.",
			Queries:     []Query{{verdictOf(ofHost), "{{host}}"}}},
		{Title: "Role", Kind: Stat, Unit: Count, Width: 4, Height: 4, Words: roles,
			Description: "The host's role in etcd. The leader is also a voter.",
			Queries:     []Query{{roleOf(ofHost), "{{host}}"}}},
		{Title: "Agent", Kind: Stat, Unit: Count, Width: 4, Height: 4, Words: upDown,
			Description: "Whether Suffrage's agent answered the leading controller in the last round.",
			Queries:     []Query{{`min by (host) (suffrage_agent_up{` + ofHost + `})`, "{{host}}"}}},
		{Title: "Last snapshot", Kind: Stat, Unit: Date, Width: 6, Height: 4,
			Words:       map[string]Word{"0": {"none since the agent started", grey}},
			Description: "When this host last saved and verified a scheduled snapshot.",
			Queries:     []Query{{`suffrage_snapshot_last_success_timestamp_seconds{` + ofHost + `} * 1000`, "{{host}}"}}},
		{Title: "Worst delay of a sample", Kind: Stat, Unit: Seconds, Width: 6, Height: 4, Steps: []Step{{1, red}},
			Description: "The longest delay among the last 100 samples. A host that is short of CPU is late. Late samples do not count.",
			Queries:     []Query{{`suffrage_agent_tick_late_max_seconds{` + ofHost + `}`, "{{host}}"}}},

		{Title: "Latency to each peer", Kind: Series, Unit: Seconds, Width: 24, Logarithmic: true, Words: lostPingsWord,
			Description: "p99 round trip, as the agent measures it. Lost pings are drawn at 10 s.",
			Queries: []Query{
				{finite(`suffrage_agent_rtt_p99_seconds{` + ofHost + `}`), "to {{peer}}"},
				{"max(suffrage_rtt_limit_seconds)", "limit"}}},
		{Title: "Pings lost", Kind: Series, Unit: Count, Min: &zero, Description: "Lost pings to each peer, in each interval of the graph.",
			Queries: []Query{{`increase(suffrage_agent_pings_lost_total{` + ofHost + `}[$__rate_interval])`, "to {{peer}}"}}},
		{Title: "Clock offset", Kind: Series, Unit: Seconds, Description: "Median, positive if the peer is ahead. It moves no vote.",
			Queries: []Query{{`suffrage_agent_clock_offset_p50_seconds{` + ofHost + `}`, "{{peer}}"}}},
	}, own(true), []Panel{
		{Title: "Samples in the window", Kind: Series, Unit: Count, Min: &zero, Description: "A verdict needs 100 samples of a signal.",
			Queries: []Query{{`suffrage_agent_window_samples{` + ofHost + `}`, "{{signal}} {{peer}}"}}},
		{Title: "Probes", Kind: Timeline, Unit: Count, Words: works,
			Description: "Whether each probe's last run worked. The agent's log has the errors.",
			Queries:     []Query{{`suffrage_agent_probe_success{` + ofHost + `}`, "{{probe}}"}}},
		{Title: "Probe duration", Kind: Series, Unit: Seconds, Min: &zero, Description: "A probe that takes nearly 5 s hangs.",
			Queries: []Query{{`suffrage_agent_probe_duration_seconds{` + ofHost + `}`, "{{probe}}"}}},
		{Title: "etcd's database size", Kind: Series, Unit: Bytes, Min: &zero, Description: "Empty while this host runs no etcd.",
			Queries: []Query{
				{`etcd_mvcc_db_total_size_in_bytes{` + ofHost + `}`, "on disk"},
				{`etcd_mvcc_db_total_size_in_use_in_bytes{` + ofHost + `}`, "in use"}}},
		{Title: "etcd's disk latency", Kind: Series, Unit: Seconds, Min: &zero,
			Description: "p99 of etcd's own fsyncs and commits, estimated from its histograms.",
			Queries: []Query{
				{`histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{` + ofHost + `}[$__rate_interval]))`, "WAL fsync"},
				{`histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket{` + ofHost + `}[$__rate_interval]))`, "backend commit"}}},
	})
	return Dashboard{UID: "suffrage-host", Title: "Suffrage: one host", PerHost: true,
		Description: "One host's measurements beside their limits, and what Suffrage's agent uses there.",
		Panels:      append(panels, cost("Suffrage's agent", ofAgent, "{{host}}")...)}
}
