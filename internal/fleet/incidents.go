package fleet

import (
	"context"

	"suffrage/internal/service/incidentlog"
)

// Incidents asks the agents of some hosts what has gone wrong there in the last two days. It needs no etcd. A fleet without agents
// has no records.
func (f *Client) Incidents(ctx context.Context, hosts ...string) map[string]incidentlog.Record {
	if f.Settings.Agentless() {
		return nil
	}
	ctx, cancel := f.Settings.WithHostTimeout(ctx)
	defer cancel()

	calls := map[string]func() (incidentlog.Record, error){}
	for _, host := range hosts {
		calls[host] = Begin(func() (incidentlog.Record, error) { return f.Agents.Incidents(ctx, host), nil })
	}

	records := map[string]incidentlog.Record{}
	for host, wait := range calls {
		records[host], _ = wait() // the record has the error
	}
	return records
}

// IncidentsOf returns a host's record, or nil if nobody has asked for it.
func (l State) IncidentsOf(host string) *incidentlog.Record {
	r, wasAsked := l.Incidents[host]
	h, _ := l.Inputs.View.HostNamed(host)

	// All views say already why an agent does not answer.
	isUnknown := l.Incidents != nil && (!wasAsked || r.Error != "")
	if isUnknown && !h.Reachable {
		return &incidentlog.Record{Error: "its agent does not answer.", List: []incidentlog.Incident{}}
	}

	if !wasAsked {
		return nil
	}
	return &r
}
