package grafana

func fleets() Dashboard {
	// The first of these that a fleet has counts. A learner never notices that its leader is gone.
	const quorum = `max by (fleet) (etcd_server_has_leader{job="suffrage-member"} unless etcd_server_is_learner == 1)` +
		` or max by (fleet) (suffrage_voter_up)`
	const proven = "suffrage_backup_proven_timestamp_seconds"
	return Dashboard{
		UID: "suffrage-fleets", Title: "Suffrage: all fleets", AllFleets: true,
		Description: "One row for each fleet that this Prometheus scrapes.",
		Panels: []Panel{
			{Title: "Fleets", Kind: Table, Unit: Count, Width: 24, Height: 16,
				Description: "Click on a fleet's name to open its dashboard. The write time is predicted from measurements. " +
					"If the clients of one server wait much longer, the table shows their time. " +
					"If real reads take much longer, it shows theirs.",
				Queries: []Query{
					{quorum, "Quorum"},
					{"max by (fleet) (suffrage_tolerance)", "Voters it can lose"},
					{coded("suffrage_decision", "kind", "fleet", "", "steady", "plan", "step", "refused"), "Plan"},
					{`max by (fleet) (suffrage_quorum_read_seconds and suffrage_quorum_read_slow == 1) or ` +
						`max by (fleet) (suffrage_leader_write_seconds{bound="most"} and on (fleet, host) suffrage_host_role{role="leader"} == 1` +
						` or suffrage_slow_server_write_seconds)`, "Write time"},
					{"time() - max by (fleet) (max_over_time(" + proven + "[14d]) != 0) or 0 * max by (fleet) (" + proven + ") - 1", "Age of the proven backup"}},
				Columns: map[string]Column{
					"Quorum":                   {Count, map[string]Word{"0": {"lost", red}, "1": {"yes", green}}},
					"Voters it can lose":       {Unit: Count},
					"Plan":                     {Count, kinds},
					"Write time":               {Unit: Seconds},
					"Age of the proven backup": {Seconds, map[string]Word{"-1": {"none", orange}}}}},
		},
	}
}
